package formatgate

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/record"
)

func TestReleasesAreOrderedByNumber(t *testing.T) {
	order := []Release{"", "0.1.0", "0.2.0", "0.2.1", "0.10.0", "1.0.0", Later}
	for i, a := range order {
		for j, b := range order {
			if a.Before(b) != (i < j) {
				t.Errorf("%q before %q: %v", a, b, a.Before(b))
			}
		}
	}
	for _, r := range []Release{"", "1", "0.4", "0.4.0-dev", "0.4.0\n", "-1.0.0", "00.4.0", Later} {
		if r.Valid() {
			t.Errorf("%q is valid", r)
		}
	}
}

func TestTableMatchesTheCompatibilityPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	documented, row := map[string]bool{}, regexp.MustCompile("`([a-z0-9-]+/[0-9]+)` (stops|limits|ignored|outside)")
	for _, section := range strings.Split(string(page), "#### Added in ")[1:] {
		release, rest, _ := strings.Cut(section, "\n")
		for _, m := range row.FindAllStringSubmatch(rest, -1) {
			documented[m[1]+" "+release+" "+m[2]] = true
		}
	}
	effects := map[Effect]string{Stops: "stops", Limits: "limits", Ignored: "ignored", Outside: "outside"}
	for _, f := range Table {
		line := f.Name + " " + string(f.Since) + " " + effects[f.Effect]
		if f.Since != V010 && !documented[line] {
			t.Errorf("the page lacks %s, or the table has it twice", line)
		}
		delete(documented, line)
	}
	if len(documented) > 0 {
		t.Errorf("the table lacks %q", slices.Sorted(maps.Keys(documented)))
	}
}

// A new row under a released version would let a cluster store a feature that the nodes of that version lack.
func TestReleasedFeaturesAreFrozen(t *testing.T) {
	released := map[Release]int{V010: 6, V020: 27, V030: 29, V040: 8, V050: 6}
	rows := map[Release]int{}
	for _, f := range Table {
		if f.Since != Current {
			rows[f.Since]++
		}
	}
	if !maps.Equal(rows, released) {
		t.Errorf("the releases have %v features, expected %v; a new feature belongs to %s", rows, released, Current)
	}
}

// Watches has a shortcut for keys that no mark is about today.
func TestEveryMarkIsWatched(t *testing.T) {
	for _, f := range Marked {
		if !Watches(&record.Op{Kind: record.OpPut, Space: f.Mark.Space, Key: []byte(f.Mark.Prefix)}) {
			t.Errorf("a put of %s is not watched", f.Name)
		}
	}
}

func TestDefinitionsThatNeedANewerDialect(t *testing.T) {
	const columns = `"columns":[{"name":"d","type":"date"},{"name":"N x","type":"numeric(8,2)"},{"name":"s","type":"text"}]`
	for doc, want := range map[string]bool{
		`{"columns":[{"type":"date","default":"'infinity'"}]}`:                      true,
		`{"columns":[{"type":"date[]","default":"'{2020-01-01, -Infinity}'"}]}`:     true,
		`{"columns":[{"type":"date","default":"'10000-01-01'"}]}`:                   true,
		`{"type":"real","checks":[{"check":"(value <> 'NaN')"}]}`:                   true,
		`{` + columns + `,"checks":[{"check":"(\"N x\" <> 'nan')"}]}`:               true,
		`{` + columns + `,"indexes":[{"where":"D > '0044-03-15 BC'"}]}`:             true,
		`{` + columns + `,"indexes":[{"keys":[{"key":"coalesce(d,'infinity')"}]}]}`: true,
		`{"columns":["a"],"query":"SELECT * FROM t FOR SYSTEM_TIME ALL"}`:           true,
		`{"query":"SELECT 'infinity'::timestamptz"}`:                                true,

		`{"columns":[{"type":"double precision","default":"'Infinity'"}]}`:  false,
		`{"columns":[{"type":"date","default":"'9999-12-31'"}]}`:            false,
		`{"columns":[{"type":"text","default":"'NaN'"}]}`:                   false,
		`{` + columns + `,"checks":[{"check":"s IN ('infinity','date')"}]}`: false,
		`{"query":"SELECT 'for system_time'"}`:                              false,
	} {
		features := OfPut(&record.Op{Kind: record.OpPut, Space: record.SpaceSQL, Key: []byte("/table 't ")}, []byte(doc))
		if release, _ := Needs(features); (release == V030) != want {
			t.Errorf("%s needs %s", doc, release)
		}
	}
}
