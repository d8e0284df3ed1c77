// Package layout tests the shape of the source: the map in ARCHITECTURE.md, the public API, and rules for all packages.
package layout
