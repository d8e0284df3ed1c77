package builtin

import (
	"testing"

	"graven/internal/sql/types"
)

// TestNameUUIDs has the examples of RFC 9562, appendix A.
func TestNameUUIDs(t *testing.T) {
	m := Scalars()
	dns, _ := m["uuid_ns_dns"][0].Do(nil, nil)
	for name, want := range map[string]string{"uuid_generate_v3": "5df41881-3aed-3515-88a7-2f4a814cf09e", "uuid_generate_v5": "2ed6657d-e927-568b-95e1-2665a8aea6a2"} {
		if got, err := m[name][0].Do(nil, []any{dns, "www.example.com"}); err != nil || got.(types.UUID).String() != want {
			t.Errorf("%s gives %v, %v; expected %s", name, got, err, want)
		}
	}
}
