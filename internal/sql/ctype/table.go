package ctype

import (
	_ "embed"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
)

const lastASCII = 0x7f

// unicode15Text is specified in docs/spec/sql.md, §19.11.
//
//go:embed unicode-15.0.txt
var unicode15Text string

var unicode15 = sync.OnceValue(func() *table { return readTable(unicode15Text) })

type table struct {
	lower, upper mapping
	classes      map[string]Set
}

// mapping has runs that are sorted and do not overlap.
type mapping []run

// run adds an offset to every step-th character from first to last.
type run struct{ first, last, step, offset rune }

func (m mapping) of(c rune) rune {
	i := sort.Search(len(m), func(i int) bool { return m[i].last >= c })
	if i < len(m) && m[i].first <= c && (c-m[i].first)%m[i].step == 0 {
		return c + m[i].offset
	}
	return c
}

func readTable(text string) *table {
	lists := map[string][]rune{}
	var name string
	for word := range strings.SplitSeq(strings.ReplaceAll(text, "\n", " "), " ") {
		if heading, is := strings.CutSuffix(word, ":"); is {
			name = heading
		} else if word != "" {
			n, _ := strconv.ParseInt(word, 16, 32) // a test pins the file
			lists[name] = append(lists[name], rune(n))
		}
	}
	runs := func(numbers []rune) (m mapping) {
		for r := range slices.Chunk(numbers, 4) {
			m = append(m, run{first: r[0], last: r[1], step: r[2], offset: r[3] - r[0]})
		}
		return m
	}
	return &table{lower: runs(lists["tolower"]), upper: runs(lists["toupper"]), classes: classesOf(lists)}
}

// classesOf adds the classes that follow from those in the file, and those that PostgreSQL fixes for all locales.
func classesOf(lists map[string][]rune) map[string]Set {
	without := func(all, some Set) Set { return Union(all.Complement(), some).Complement() }
	digit := Set{'0', '9'}
	alnum, graph := Union(lists["alpha"], digit), without(lists["print"], lists["space"])
	return map[string]Set{
		"alpha": lists["alpha"], "lower": lists["lower"], "upper": lists["upper"], "space": lists["space"], "print": lists["print"],
		"digit": digit, "alnum": alnum, "word": Union(alnum, Set{'_', '_'}), "graph": graph, "punct": without(graph, alnum),
		"ascii": {0, lastASCII}, "blank": {'\t', '\t', ' ', ' '}, "cntrl": {0, 0x1f, 0x7f, 0x9f}, "xdigit": {'0', '9', 'A', 'F', 'a', 'f'},
	}
}

// Class returns a class of regular expressions, such as "alpha", or nil. The caller must not change it.
// It is not for [C], whose classes are those of package regexp.
func (r Rule) Class(name string) Set { return unicode15().classes[name] }

// OtherCases returns the small letters and the capitals of the characters from low to high. It is not for [C].
func (r Rule) OtherCases(low, high rune) Set {
	var others []rune
	for _, m := range []mapping{unicode15().lower, unicode15().upper} {
		for _, run := range m {
			for c := run.first; c <= min(run.last, high) && run.last >= low; c += run.step {
				if c >= low {
					others = append(others, c+run.offset, c+run.offset)
				}
			}
		}
	}
	return Union(others)
}
