// Package console is the web page of a server, under /console/.
//
// # Model
//
//	browser ── GET /console/… ──────▶ this package: frames, forms and scripts. It has no store
//	        ── the server's API ────▶ answers with proofs, for the token that the viewer has typed
//	           └▶ assets/lib/vault.js ▶ verifier/ ──▶ what is proven ──▶ the page
//
// A page is a template in pages/ and the module of the same name in assets/. No template shows anything
// of a ledger: that would be the server's word, in a place where nobody checks it.
//
// # Invariants
//
//   - What a page shows of a ledger comes out of a verified proof, or is marked as the server's word.
//   - Bytes of others reach the page as text nodes alone; the policy forbids every other way.
//   - There is no cookie, and no right that the API does not give. A write is a request to the API, which refuses
//     those of other sites. A sign-in through a [Provider] only obtains a token.
//   - A token stays in the storage of a tab. A new tab asks the open ones for it; see assets/lib/tabs.js.
//   - Tenants share a web origin, so the browser keeps what it knows of each under that tenant's name.
//     See [ForTenants] and assets/lib/scope.js.
//
// # Example
//
//	mux.Handle(console.Path, console.New(nil, "ledger.example"))
package console
