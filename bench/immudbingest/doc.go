// Package immudbingest tests "graven ingest immudb://" against a real immudb. It is in this module because the
// product must not depend on immudb's code.
//
// The tests build the graven command, unless GRAVEN_BINARY names one.
package immudbingest
