// Package sigv4 verifies S3 requests that are signed with AWS Signature Version 4.
//
// A request is verified in two steps. [Parse] and [Verifier.Verify] check the signature of the method,
// the path, the query and the headers, before any of the body is read. [Signature.Open] then replaces
// the request's body with a [Body], which decodes the payload and checks it while it is read.
//
// The header x-amz-content-sha256 selects the form of the body:
//
//	64 hex digits                               the payload, which has this SHA-256
//	UNSIGNED-PAYLOAD                            the payload
//	STREAMING-AWS4-HMAC-SHA256-PAYLOAD          chunks, each signed together with the one before
//	STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER  signed chunks, then a signed checksum
//	STREAMING-UNSIGNED-PAYLOAD-TRAILER          chunks, then a checksum
//
// Content-MD5 and the x-amz-checksum headers are checked in every form.
//
// # Invariants
//
//   - A Body returns [io.EOF] only after every check has passed. It never returns the last byte of a
//     payload of known size that fails one.
//   - Earlier bytes are not verified yet. A caller must keep them provisional until the end.
//   - A Body's memory does not depend on the size of the payload or of its chunks.
//   - Every x-amz header of a verified request is covered by its signature. The headers of a form upload are
//     replaced by its fields, which its caller must compare with the signed policy; see [Form].
//
// The package has no memory of requests. As in S3, a request can be repeated until its signature expires.
package sigv4
