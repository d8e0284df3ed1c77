package builtin

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/jsonb"
	"graven/internal/util/jsontext"
)

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// randomDocument has numbers and strings in many spellings. At times it is deep enough for the index of its reader.
func randomDocument(r *rand.Rand) string {
	text := randomJSON(r, r.IntN(4))
	for range oneOf(r, 0, 0, 0, 6) {
		text = fmt.Sprintf(oneOf(r, `[%s,%s]`, `{"a":%s,"":%s}`), text, randomJSON(r, 2))
	}
	for strings.Contains(text, "-1.5e3") {
		number := oneOf(r, "", "-") + oneOf(r, "0", "1", "10", "9") + oneOf(r, "", "", ".0", ".050") + oneOf(r, "", "", "e1", "E+70", "e-1", "e-05")
		text = strings.Replace(text, "-1.5e3", oneOf(r, number, number, "false", `"\u001f\b\/\ud83d\ude00\u007f"`), 1)
	}
	return text
}

func outcomeOf(v any, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(v)
}

func TestJSONBAgreesWithTrees(t *testing.T) {
	r, tree := rand.New(rand.NewPCG(81, 4)), treeRead
	for range 3000 {
		text := randomDocument(r)
		a, b := outcomeOf(jsonb.Format(text)), outcomeOf(jsonb.Format(randomDocument(r)))
		path, flag := make([]any, r.IntN(4)), r.IntN(2) == 0
		for i := range path {
			path[i] = oneOf[any](r, "a", "a", "", `a\`, "0", "1", "-1", "-9", "9", nil)
		}
		if less, err := changed(a, path, removal); err == nil && r.IntN(2) == 0 {
			b = less.(string)
		}
		var laidOut, treeLaidOut strings.Builder
		_, _ = pretty(&laidOut, jsontext.Of(a)), treePretty(&treeLaidOut, tree(a), "\n") // both are short
		decides := func(name any) bool { return name != nil && treeHasName(tree(a), name) != flag }
		for name, pair := range map[string][2]any{
			"format":   {a, outcomeOf(treeFormat(tree(text)))},
			"order":    {jsonb.Compare(a, b), cmp.Compare(treeOrderJSON(tree(a), tree(b), true), 0)},
			"contains": {outcomeOf(jsonb.Contains(t.Context(), a, b)), fmt.Sprint(treeContains(tree(a), tree(b), true))},
			"within":   {outcomeOf(jsonb.Contains(t.Context(), b, a)), fmt.Sprint(treeContains(tree(b), tree(a), true))},
			"names":    {hasNames(a, path, flag), slices.ContainsFunc(path, decides) != flag},
			"minus":    {outcomeOf(withoutNames(a, path)), outcomeOf(treeWithoutNames(a, path))},
			"join":     {outcomeOf(joinJSON(nil, []any{a, b})), outcomeOf(treeJoinJSON(nil, []any{a, b}))},
			"strip":    {outcomeOf(withoutNulls(a)), outcomeOf(treeFormat(treeWithoutNulls(tree(a))))},
			"set":      {outcomeOf(changed(a, path, setting(b, flag))), outcomeOf(treeChanged(a, path, treeSetting(tree(b), flag)))},
			"insert":   {outcomeOf(changed(a, path, insertion(b, flag))), outcomeOf(treeChanged(a, path, treeInsertion(tree(b), flag)))},
			"remove":   {outcomeOf(changed(a, path, removal)), outcomeOf(treeChanged(a, path, treeRemoval))},
			"pretty":   {laidOut.String(), treeLaidOut.String()},
		} {
			if pair[0] != pair[1] {
				t.Fatalf("%s of %s and %s with %v, %v: got %v, expected %v", name, text, b, path, flag, pair[0], pair[1])
			}
		}
	}
}

func TestJSONBNumbersAreThoseOfNumeric(t *testing.T) {
	for text := range strings.FieldsSeq("1e131071 1e131072 0.1e131072 0e131072 0e131073 1e-16383 1.0e-16383 1e-16384 -0.00 1e99999999999999999999") {
		if got, expected := outcomeOf(jsonb.Format(text)), outcomeOf(treeFormat(treeRead(text))); got != expected {
			t.Errorf("%s gives %.80s, expected %.80s", text, got, expected)
		}
	}
	var numbers []string
	for text := range strings.FieldsSeq("0.5 0.50 0.05 1 1.0 9 10 10.01 100") {
		numbers = append(numbers, text, "-"+text, "0")
	}
	for _, a := range numbers {
		for _, b := range numbers {
			if got := jsonb.Compare(a, b); got != treeOrderJSON(treeRead(a), treeRead(b), true) {
				t.Errorf("%s and %s compare as %d", a, b, got)
			}
		}
	}
}
