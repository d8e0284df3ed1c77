// Package signer keeps the signing keys of vaults in a process of its own, so that whoever breaks
// into the server that writes cannot take them, nor have a second history signed.
//
//	graven serve ── Client ──▶ unix socket ──▶ Signer ── keys
//	                                                  └─ heads: what it signed last, of each log
//
// The signer has no vault and believes no server. It signs a checkpoint only if a proof shows that
// it and the one that was signed last are of one history (RFC 6962 §2.1.2), and has the greater of
// the two on its disk before a signature leaves. So a vault that was rolled back, or a second copy
// of it that went its own way, gets none. Where a log begins for it, and where it goes on after a
// restore, a person says at the signer's side: [Signer.Accept]. Only an origin that it has never
// signed can begin without that, when a vault is created with its keys or changes to them. All keys
// of one origin share one history.
//
// The log's key may be in an HSM or a key service; see [OpenWithDevices].
//
// # Protocol
//
// HTTP over the socket, after C2SP tlog-witness; bodies are text, a line feed behind each line.
//
//	GET /                     200  it is there
//	                          503  a line for each key whose device failed last: <name>+<8 hex> <why>
//	GET /keys                 200  the verifier keys, a line each; new key files are loaded first
//	GET /first-keys?origin=   200  the same for one origin; none if it was ever signed
//	                          422  it was signed, and a device holds a key for it
//
//	POST /begin               200  the log begins at this checkpoint, unless its origin was ever signed
//	<origin>                  403  no key of that name here
//	<size>
//	<root>
//
//	POST /sign-checkpoint     200  the signature in base64, as in a C2SP signed note behind the key's id
//	key <name>+<8 hex>        403  no such key here, or nothing was accepted of this log
//	time <seconds>            409  old is not the size signed last; the body is the checkpoint that was
//	old <size>                422  refused: another history, or none that is proven
//	<base64>                       0 to 65 hashes, a line each: the smaller of the two sizes is a
//	                               prefix of the greater; then an empty line
//	<origin>
//	<size>
//	<root>
//
//	POST /sign-document       200  the signature in base64
//	key <name>+<8 hex>        403  no such key here
//	                               an empty line
//	<message>                 422  it is not the message of a record.Document, or of an authority
//
//	POST /master-key          200  the master key of that vault's keyring, in base64:
//	<vault id, 32 hex>             HMAC-SHA256(secret, "graven-master-key 1 " ‖ vault id in hex)
//	                          404  the signer's folder has no secret in the file master.key
//
// Who speaks for the log is a person's word too: with a document that names another key for it, whoever
// is in the server would have a second history signed elsewhere, and the old key's word for it.
//
// /sign-document also signs the report of an audit package; see record.IsAuditReport.
//
// Anything else is 400, what the signer's own disk refuses is 500, and a failing device 503.
// The time is that of a
// cosignature; of the log's own key it is 0. The text of a checkpoint is never the message of a
// document, whose first line is graven/<kind>/v1, and the other way round: each way takes only its own.
package signer
