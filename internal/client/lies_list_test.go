package client_test

import (
	"context"
	"fmt"
	"strings"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

func list(r record.RangeSubject) question {
	return func(ctx context.Context, c verifying) (string, error) {
		text := ""
		for e, err := range c.List(ctx, r, client.ListOptions{}) {
			if err != nil {
				return text, err
			}
			text += fmt.Sprintln(string(e.Key), e.Seq, e.Value)
		}
		return text + "all", nil
	}
}

func history(ctx context.Context, c verifying) (string, error) {
	versions, err := c.History(ctx, []byte("a"), record.Moment{})
	if versions == nil {
		return "", err
	}
	return fmt.Sprint(versions), err
}

// instead answers with a proof of another subject, made at once.
func (s *scene) instead(subject string) func(q, a any) {
	return on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
		a.Proof, a.Consistency = s.file(subject), ""
	})
}

// lines changes the lines before the sum of a proof, and makes the sum right again.
func (s *scene) lines(change func(lines []string) []string) func(q, a any) {
	return on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
		a.Proof = s.resum(a.Proof, func(head string) string { return strings.Join(change(strings.Split(head, "\n")), "\n") })
	})
}

// without drops a line, counted from 0.
func without(n int) func([]string) []string {
	return func(lines []string) []string { return append(append([]string(nil), lines[:n]...), lines[n+1:]...) }
}

// Lines of the proof of a list of three keys: version, claim, subject, three ops, tree, commit.
const firstOp = 3

func (s *scene) listLies() []lie {
	all := list(record.RangeSubject{Prefix: []byte("c/"), Limit: 10})
	back := list(record.RangeSubject{Prefix: []byte("c/"), Reverse: true, Limit: 2})
	then := list(record.RangeSubject{Prefix: []byte("c/"), At: s.wide})
	pages := list(record.RangeSubject{Prefix: []byte("wide1100/")})
	// second changes the second page, whose subject it is given.
	second := func(change func(subject string) string) func(q, a any) {
		return on(func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			if strings.Contains(q.Subject, `"from"`) {
				a.Proof, a.Consistency = s.file(change(q.Subject)), ""
			}
		})
	}
	return []lie{
		{what: "a list of another prefix", ask: all, after: s.instead(`list:{"prefix":"a","limit":10}`)},
		{what: "a list of every key", ask: all, after: s.instead(`list:{"limit":10}`)},
		{what: "a list with a lower limit", ask: all, after: s.instead(`list:{"prefix":"c/","limit":1}`)},
		{what: "a list with a higher limit", ask: back, after: s.instead(`list:{"prefix":"c/","limit":3,"reverse":true}`)},
		{what: "a list from a later key on", ask: all, after: s.instead(`list:{"prefix":"c/","from":"c/2","limit":10}`)},
		{what: "a list up to an earlier key", ask: all, after: s.instead(`list:{"prefix":"c/","to":"c/3","limit":10}`)},
		{what: "a list in the other direction", ask: back, after: s.instead(`list:{"prefix":"c/","limit":2}`)},
		{what: "a compact list", ask: all, after: s.instead(`list:{"prefix":"c/","limit":10,"compact":true}`)},
		{what: "a list of the past", ask: all, after: s.instead(`list:{"prefix":"c/","limit":10,"at":3}`)},
		{what: "a list of now for one of the past", ask: then, after: s.instead(`list:{"prefix":"c/","limit":1000}`)},
		{what: "a count for a list", ask: all, after: s.instead(`count:{"prefix":"c/"}`)},
		{what: "a list without its first key", ask: all, after: s.lines(without(firstOp))},
		{what: "a list without its last key", ask: all, after: s.lines(without(firstOp + 2))},
		{what: "a list with a key twice", ask: all, after: s.lines(func(l []string) []string {
			return append(append(append([]string(nil), l[:firstOp+2]...), l[firstOp+1]), l[firstOp+2:]...)
		})},
		{what: "a list in another order", ask: all, after: s.lines(func(l []string) []string {
			l[firstOp+1], l[firstOp+2] = l[firstOp+2], l[firstOp+1]
			return l
		})},
		{what: "a list whose limit is said to be reached", ask: all, after: s.lines(func(l []string) []string {
			l[2] = strings.Replace(l[2], `"limit":10`, `"limit":3`, 1)
			return l
		})},
		{what: "a short list whose limit is said not to be reached", ask: all, after: on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			a.Proof = s.resum(s.file(`list:{"prefix":"c/","limit":2}`), func(head string) string { return strings.Replace(head, `"limit":2`, `"limit":10`, 1) })
		})},
		{what: "the first page again", ask: pages, after: second(func(string) string { return `list:{"prefix":"wide1100/","limit":1000}` })},
		{what: "a second page from a later key on", ask: pages, after: second(func(q string) string { return strings.Replace(q, "wide1100/0999", "wide1100/1000", 1) })},
		{what: "a second page of another moment", ask: pages, after: second(func(q string) string {
			mustCommit(s.t, s.honest, put("more", "1"))
			return q[:strings.Index(q, `,"at"`)] + "}"
		})},
		{what: "a list without a proof", ask: all, after: on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Proof = "" })},
	}
}

// historyLies are about the three versions of a key: the newest is in an op line, the others
// are in the records that wrote them.
func (s *scene) historyLies() []lie {
	return []lie{
		{what: "a history up to an earlier moment", ask: history, after: s.instead(`history:{"key":"a","at":5}`)},
		{what: "another key's history", ask: history, after: s.instead(`history:{"key":"b"}`)},
		{what: "a history of a key that has none", ask: history, after: s.instead(`history:{"key":"absent"}`)},
		{what: "a history without its newest version", ask: history, after: s.lines(func(l []string) []string {
			for i, line := range l {
				if _, op, ok := strings.Cut(line, `"ops":[`); ok && strings.HasPrefix(line, "record ") { // the middle one
					l[firstOp] = "op " + strings.TrimSuffix(op, "]}")
					return without(i)(l)
				}
			}
			return l
		})},
		{what: "a history without its middle version", ask: history, after: s.lines(func(l []string) []string { return dropRecord(l, 0) })},
		{what: "a history without its first version", ask: history, after: s.lines(func(l []string) []string { return dropRecord(l, 1) })},
		{what: "a history with another value in it", ask: history, after: s.lines(func(l []string) []string {
			text := strings.Join(l, "\n")
			middle, old := record.IDOf([]byte("middle")).String(), record.IDOf([]byte("old")).String()
			return strings.Split(strings.Replace(text, middle, old, 1), "\n")
		})},
		{what: "one version for a history", ask: history, after: s.instead("a")},
		{what: "a history for one version", ask: proveQuestion(`past:{"key":"a","at":5}`), after: s.instead(`history:{"key":"a","at":5}`)},
	}
}

// dropRecord drops the n-th record line.
func dropRecord(lines []string, n int) []string {
	for i, line := range lines {
		if strings.HasPrefix(line, "record ") {
			if n == 0 {
				return without(i)(lines)
			}
			n--
		}
	}
	return lines
}
