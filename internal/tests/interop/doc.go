// Package interop holds tests alone: clients that others wrote, against graven serve as a
// process of its own. It is a module apart, so that Graven's never sees what they need.
package interop
