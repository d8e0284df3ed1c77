// Package e2e has tests that span the engine's packages, and its benchmarks. It has no code of its own.
package e2e
