// Package idtoken verifies OpenID Connect ID tokens, and keeps the provider's signing keys current.
//
// # Model
//
// A [Verifier] finds the provider's key set through OpenID Connect Discovery 1.0, and caches it for
// as long as the response allows (RFC 9111, section 4.2). Tokens drive all fetches. A token starts
// one if the cached keys have expired or soon will, or if none of them verifies it.
//
// # Invariants
//
//   - Expired keys are never used. If the provider is down then, tokens get [ErrUnavailable].
//   - A fetched key set replaces the cached one, so a withdrawn key is trusted no longer than the
//     last response that had it allows.
//   - Tokens that no key verifies cause few fetches, however many of them arrive.
//   - Every fetch has a time limit, a size limit and its own connection. A fetch that hangs does not
//     hold up the next one, and its late answer does not replace a newer one.
//
// # Example
//
//	v, err := idtoken.New(ctx, idtoken.Options{Issuer: "https://login.example", Audience: "graven"})
//	...
//	defer v.Close()
//	claims, err := v.Verify(ctx, token)
package idtoken
