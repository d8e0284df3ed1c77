// Package base has what every package of the engine shares: errors, findings, options and the interfaces to the host.
//
// It imports no other engine package. Package graven exports the errors that programs need.
package base
