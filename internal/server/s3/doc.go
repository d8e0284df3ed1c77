// Package s3 answers requests of the Amazon S3 API from vaults. docs/build/s3.md is the manual.
//
// # Model
//
// A bucket is a vault, in which versioning and Object Lock are always on. The server authenticates a request, verifies
// its body with package [sigv4], and passes it to [Handler.Serve] with a [Caller]. This package reads the headers and the
// XML, and writes the answers. Package [object] maps objects to keys, and package [multipart] keeps unfinished uploads.
//
// # Invariants
//
//   - A request is one transaction or none, and is answered with success only when that is durable.
//   - A body is read to its end, and so verified, before anything is committed.
//   - An operation, parameter or header that asks for something unsupported gets NotImplemented.
//   - Every vault comes from [Caller.Open], and [Caller.Show] precedes every answer to a read.
//   - Memory does not grow with the size of an object.
package s3
