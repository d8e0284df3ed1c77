package events

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func pick(r *rand.Rand, from ...string) string { return from[r.IntN(len(from))] }

func randomField(r *rand.Rand) string {
	return pick(r, "a", "b", "a.b", "a.a", "a.b.a", "a.a.b", "a.", ".a", "time")
}

// randomObject has repeated, dotted and escaped names, and at times about as many members as an event indexes.
func randomObject(r *rand.Rand, depth int) string {
	var members []string
	for range r.IntN(6) {
		if depth == 3 && r.IntN(12) == 0 {
			members = append(members, slices.Repeat([]string{`"x":0`}, maxIndexed-r.IntN(4))...)
		}
		name := pick(r, "a", "a", `\u0061`, "b", "a.b", `a\u002eb`, "b.a", "", "time", "ts", `t\u0073`)
		members = append(members, `"`+name+pick(r, `":`, `" : `)+randomValue(r, depth-1))
	}
	return pick(r, "{", " { ") + strings.Join(members, pick(r, ",", " ,\t")) + pick(r, "}", " } ")
}

func randomValue(r *rand.Rand, depth int) string {
	switch kind := r.IntN(3); {
	case depth < 0 || kind == 0:
		return pick(r, strconv.Itoa(1e9+r.IntN(1e9)), "null", `"]},\""`, `"2027-03-01T14:00:00Z"`, "-1.5e3")
	case kind == 1:
		return randomObject(r, depth)
	}
	elements := make([]string, r.IntN(4))
	for i := range elements {
		elements[i] = randomValue(r, depth-1)
	}
	return pick(r, "[", "[ ") + strings.Join(elements, pick(r, ",", " , ")) + pick(r, "]", " ]")
}

// plainParts collects the members or the elements of a valid list with encoding/json.
func plainParts(list string) (names, values []string) {
	d := json.NewDecoder(strings.NewReader(list))
	for opening, _ := d.Token(); d.More(); {
		if opening == json.Delim('{') {
			name, _ := d.Token()
			names = append(names, name.(string))
		}
		var value json.RawMessage
		_ = d.Decode(&value) // it is valid
		values = append(values, string(value))
	}
	return names, values
}

// plainValues is the specification's rule for fields. Each name in path follows a dot. A search takes every member of a name.
func plainValues(value, path string, every bool) (found []string) {
	switch {
	case value[0] == '[':
		_, elements := plainParts(value)
		for _, element := range elements {
			found = append(found, plainValues(element, path, every)...)
		}
	case path == "":
		return []string{value}
	case value[0] == '{':
		names, values := plainParts(value)
		for i, name := range names {
			if strings.HasPrefix(path+".", "."+name+".") && (every || !slices.Contains(names[i+1:], name)) {
				found = append(found, plainValues(values[i], path[1+len(name):], every)...)
			}
		}
	}
	return found
}

// plainTime tries each value of each time field in an event of its own.
func plainTime(object string) time.Time {
	names, _ := plainParts(object)
	for _, field := range TimeFields() {
		if !slices.Contains(names, field) {
			continue
		}
		for _, value := range plainValues(object, "."+field, false) {
			var e Event
			e.Set([]byte(`{"t":`+value+`}`), "t", time.Time{})
			if !e.Untimed {
				return e.Time
			}
		}
	}
	return time.Time{}
}

func followsThePlainRule(t *testing.T, line, field string) {
	var e Event
	e.Set([]byte(line), "", time.Time{})
	got := string(e.JSON(field))
	if !e.IsJSON() || !utf8.ValidString(line) {
		return
	}
	line = strings.TrimSpace(line)
	values := plainValues(line, "."+field, true)
	expected := strings.Join(values, ",")
	if len(values) > 1 {
		expected = "[" + expected + "]"
	}
	if got != expected || len(e.Values(field)) != len(values) || len(filingValues(&e, field)) != len(plainValues(line, "."+field, false)) {
		t.Fatalf("%s has %s in %q, expected %s", line, got, field, expected)
	}
	if at := plainTime(line); !e.Time.Equal(at) {
		t.Fatalf("%s has the time %v, expected %v", line, e.Time, at)
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal([]byte(line), &members) // it is an object
	var elements []string
	isArray := strings.HasPrefix(string(members[field]), "[")
	if isArray {
		_, elements = plainParts(string(members[field]))
	}
	if got, is := e.Elements(field); is != isArray || !slices.Equal(texts(got), elements) {
		t.Fatalf("%s has the elements %q in %q, expected %q", line, got, field, elements)
	}
}

func TestFieldsFollowThePlainRule(t *testing.T) {
	r := rand.New(rand.NewPCG(81, 1))
	for range 500 {
		followsThePlainRule(t, randomObject(r, 3), randomField(r))
	}
}

func FuzzFields(f *testing.F) {
	r := rand.New(rand.NewPCG(81, 2))
	for range 20 {
		f.Add(randomObject(r, 3), randomField(r))
	}
	f.Fuzz(followsThePlainRule)
}

func TestExponentsHaveEightBits(t *testing.T) {
	for n := -1100; n <= 1100; n++ {
		for _, text := range []string{strconv.Itoa(n), fmt.Sprintf("%+07d", n)} {
			_, err := strconv.ParseInt(text, 10, 8)
			if got, fits := parseExponent([]byte(text)); fits != (err == nil) {
				t.Fatalf("%s fits: %v", text, fits)
			} else if fits && got != n {
				t.Fatalf("%s gives %d", text, got)
			}
		}
	}
}

const untimedKey = "events/app/2027-03-01T14/20270301T140000.000000000Z-A"

func TestASearchTakesLittleMemoryForAnyEvent(t *testing.T) {
	many := func(part string) string { return strings.Repeat(part+",", 256<<10/len(part)) + part }
	search, _ := NewSearch(Query{Stream: "app", Where: []string{"time.a!=1"}, Text: []string{"time"}})
	for _, line := range []string{
		`{"time":[` + many("0") + `]}`, `{"time":[` + many("1e999") + `]}`, `{"time":[` + many(`{"a":[0]}`) + `]}`,
		`{` + many(`"time":0`) + `}`, `{` + many(`"\n":0`) + `}`, `{"time":{` + many(`"a":0`) + `}}`,
		`{"time":` + strings.Repeat("[", 250) + many("[0]") + strings.Repeat("]", 250) + `}`,
	} {
		value := []byte(line + "\n")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := search.Scan([]byte(untimedKey), MediaType, value, &Tally{}, func(*Event) error { return nil })
		runtime.ReadMemStats(&after)
		most := len(value)
		if strings.Contains(line, `\`) { // each pass decodes the names again
			most *= 12
		}
		if taken := int(after.TotalAlloc - before.TotalAlloc); err != nil || taken > most {
			t.Errorf("%.40s has %d bytes and takes %d: %v", line, len(value), taken, err)
		}
	}
}

func TestAScanEndsWithItsContext(t *testing.T) {
	search, _ := NewSearch(Query{Stream: "app", Text: []string{"x"}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var seen Tally
	err := search.ScanContext(ctx, []byte(untimedKey), MediaType, []byte("x\ny\ny\nx\n"), &seen, func(*Event) error {
		cancel()
		return nil
	})
	if !errors.Is(err, context.Canceled) || seen.Events > 2 {
		t.Errorf("%+v, %v", seen, err)
	}
}
