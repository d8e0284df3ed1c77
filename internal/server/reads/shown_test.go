package reads

import "testing"

// TestFailedQueriesTouchEveryKey uses events as Graven 0.3.0 wrote them.
func TestFailedQueriesTouchEveryKey(t *testing.T) {
	for e, want := range map[*Event]bool{
		{How: "SQL", Outcome: "22012", Count: 2}:                                 true,
		{How: "POST", Outcome: "invalid_argument", Count: 1}:                     true,
		{How: "GET", Outcome: "Bad Request", Query: "/sql/main/proof?query=x"}:   true,
		{How: "GET", Outcome: "Bad Request", Query: "/%73ql/main/proof?query=x"}: true,
		{How: "GET", Outcome: "Bad Request", Query: "SELECT ?"}:                  true,
		{How: "GET", Outcome: "Bad Request", Query: "sha256:00"}:                 true,
		{How: "GET", Outcome: "Forbidden", Query: "/records/main/2"}:             false,
		{How: "SQL", Outcome: "28000", Query: "connect"}:                         false,
		{How: "ListRecords", Outcome: "permission_denied", Query: "{}"}:          false,
		{How: "SQL", Outcome: "22012", Count: 2, Self: true}:                     false,
	} {
		if got := e.Touches([]byte("p/")); got != want {
			t.Errorf("%s: got %t", e.text(), got)
		}
	}
}
