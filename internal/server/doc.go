// Package server offers the vaults of a store over HTTP.
//
// # Model
//
//	POST /graven.v1.LedgerService/<Method>     the typed API: gRPC, gRPC-Web, JSON (ledgerpb/ledger.proto)
//	GET  /values/<vault>/<key>                 a value as it is, of any size, or a range of it
//	PUT  /values/<vault>/<key>                 the same way in, of any size
//	GET  /records/<vault>/<seq>/<op>           the value that an op wrote
//	POST /uploads/<vault>                      a value ahead of its transaction, over lines that are cut
//	GET  /log/<vault>/checkpoint, tile/…       the log, as C2SP tlog-tiles has it
//	GET  /sync/<vault>/delta                   what a mirror elsewhere lacks; POST: the same for a mirror here
//	GET  /livez, /readyz                       whether the process lives, and whether to send requests here
//
// The way of a request:
//
//	ServeHTTP ─▶ admit.go ───────▶ access.go ───────▶ reads.go, commit.go, values.go … ─▶ the engine
//	             who, how fast,    desk.vault: may     what was asked for                  errors.go ◀─ error
//	             how much          he do this here?                                        code
//
// Who calls shows a token, a client certificate, or an ID token. What that lets him do stands in
// the vault itself (grants.go), and one function, desk.vault, decides; the actor in a record is
// who the grant says he is. A server has no rules of its own about the ledger: it turns requests
// into calls of the engine, and the errors of these into codes.
//
// # Invariants
//
//   - Nothing is answered with success that is not durable.
//   - Nothing is shown of a vault whose reads are recorded before that record is durable (audit.go).
//   - What a request can make the server hold in memory has a limit, and so do all responses together (downloads.go).
//   - A parameter, header or body is refused if ignoring it could change the result (internal/routes).
//   - Every change of a vault goes through write.go, and every request ends in outcome.go.
//   - To who is not known nothing is answered but whether the server lives and what it offers, and
//     the logs if [Options.PublicLogs] says so.
//   - A request that has ended is not touched any more: see body.cut.
//
// # Example
//
//	s, err := server.New(store, server.Options{Token: token})
//	err = http.ListenAndServe("127.0.0.1:7410", s)
package server
