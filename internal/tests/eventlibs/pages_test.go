package eventlibs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/events"
)

func TestPagesOfAGrowingStream(t *testing.T) {
	both(t, func(t *testing.T, _ *site, start func() calls) {
		to := start()
		add := func(user string, hours int, numbers ...int) {
			var list []any
			for _, n := range numbers {
				list = append(list, object{"user": user, "n": n}, object{"user": "other"})
			}
			_, err := to.AppendEvents(t.Context(), "app", list, events.AppendOptions{Time: noon.Add(time.Duration(hours) * time.Hour)})
			must(t, err)
		}
		for call := range 4 { // two calls share each time
			add("ann", call/2, 4*call, 4*call+1, 4*call+2, 4*call+3)
		}
		q, o := events.Query{Stream: "app", Where: []string{"user=ann"}}, events.SearchOptions{NewestFirst: true}
		var expected, paged []string
		page := func(into *[]string) *events.Result {
			r, err := to.SearchEvents(t.Context(), q, o, func(m *events.Match) error { *into = append(*into, string(m.JSON("n"))); return nil })
			must(t, err)
			return r
		}
		page(&expected)
		o.Limit = 3
		for i := range 6 {
			r := page(&paged)
			verdict := strings.Join(r.Verdict, " ")
			if (r.NextCursor == "") != (i == 5) || strings.Contains(verdict, "follows its cursor") != (i > 0) {
				t.Fatalf("page %d: %+v", i, r)
			}
			if i < 5 {
				o.Cursor = r.NextCursor
			}
			add("ann", 2, 100+i)
			add("bob", 0, 200+i)
		}
		if len(expected) != 16 || !slices.Equal(paged, expected) {
			t.Errorf("the pages have %v, expected %v", paged, expected)
		}

		add("ann", -1, 300)
		for dates, found := range map[[2]time.Time]string{{}: fmt.Sprint([]string{expected[15], "300"}), {noon.Add(time.Hour)}: "[]", {1: noon}: "[300]"} {
			var rest []string
			q.From, q.Before = dates[0], dates[1]
			if page(&rest); fmt.Sprint(rest) != found {
				t.Errorf("%s: found %v, expected %s", &q, rest, found)
			}
		}
		for problem, wrong := range map[string]events.SearchOptions{"another stream": o, "malformed": {NewestFirst: true, Cursor: o.Cursor[1:]}, "requires NewestFirst": {Cursor: o.Cursor}} {
			if _, err := to.SearchEvents(t.Context(), events.Query{Stream: "other"}, wrong, nil); !errors.Is(err, events.ErrCursor) || !strings.Contains(err.Error(), problem) {
				t.Errorf("expected %q, got %v", problem, err)
			}
		}
	})
}
