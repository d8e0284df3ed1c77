package retain

import (
	"maps"
	"slices"
	"strings"

	"graven/record/retention"
)

// Classes are the classes with rules at one position of a log. The zero value has none.
type Classes struct {
	byName map[string]classFact
}

type classFact struct {
	*retention.Class
	seq uint64
}

// ReadClasses returns the classes at the end of a log.
func ReadClasses(log Log) (Classes, error) {
	set := Classes{byName: map[string]classFact{}}
	for f, err := range log.Facts(ClassPrefix) {
		if err != nil {
			return Classes{}, err
		}
		n, err := NoteOf(log, f)
		if err != nil {
			return Classes{}, err
		}
		if n.Class == nil {
			return Classes{}, breach("the fact %q has no class", f.Key)
		}
		set.byName[n.Class.Name] = classFact{n.Class, f.Seq}
	}
	return set, nil
}

// Get returns the rules of a class, or nil. Do not change them.
func (s Classes) Get(name string) *retention.Class { return s.byName[name].Class }

// All returns copies of all classes, sorted by name.
func (s Classes) All() []retention.Class {
	list := make([]retention.Class, 0, len(s.byName))
	for _, c := range s.byName {
		own := *c.Class
		own.Officers = slices.Clone(c.Officers)
		list = append(list, own)
	}
	slices.SortFunc(list, func(a, b retention.Class) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// with returns the set with one class added or replaced.
func (s Classes) with(c *retention.Class, seq uint64) Classes {
	next := Classes{byName: map[string]classFact{}}
	maps.Copy(next.byName, s.byName)
	next.byName[c.Name] = classFact{c, seq}
	return next
}
