// Package base has what every package of the engine shares: errors, findings, options and the interfaces to the host.
//
// It imports no other engine package. Package graven declares the public forms of these types, and converts them.
package base
