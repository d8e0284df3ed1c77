package target

import "testing"

func TestGrantCanHelp(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]bool{
		`you have no grant in a vault named "main"`:                                    true,
		`the grant to "ci" in vault "main" expired at 2026-01-01T00:00:00Z`:            true,
		`"ci" has the roles ["read"] in vault "main", but this request requires admin`: true,
		`"ci" may do this in vault "main" only to keys that begin with "ci/"`:          true,
		`reading a read ledger requires the audit or admin role for the entire vault`:  true,
		`key "events/s/\"the grant" belongs to the event stream "s"`:                   false,
		`the vault policy does not allow actor "ci" to write; allowed actors: grant`:   false,
		`class "old" is closed, and takes no more values`:                              false,
		`only the server's own token can create vaults`:                                false,
		`vault "main.reads" is a read ledger, and only the server writes to it`:        false,
	} {
		if got := grantCanHelp("denied: " + message); got != want {
			t.Errorf("%s: %v, expected %v", message, got, want)
		}
	}
}
