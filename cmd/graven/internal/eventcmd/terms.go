package eventcmd

import (
	"errors"

	"github.com/spf13/pflag"

	"graven/internal/format/record/events"
)

// terms collects --where, --text and --or, whose order matters.
type terms struct {
	groups []termGroup
}

// termGroup is a --where or a --text, with the values of the --or flags that follow it.
type termGroup struct {
	isText       bool
	alternatives []string
}

// termFlag is a repeatable flag that also reports each value when it is parsed.
type termFlag struct {
	listValue
	parsed func(string) error
}

type listValue interface {
	pflag.Value
	pflag.SliceValue
}

func (f termFlag) Set(value string) error {
	return errors.Join(f.listValue.Set(value), f.parsed(value))
}

func (t *terms) define(f *pflag.FlagSet) {
	define := func(name, usage string, parsed func(string) error) {
		f.StringArray(name, nil, usage)
		flag := f.Lookup(name)
		flag.Value, flag.DefValue = termFlag{flag.Value.(listValue), parsed}, "" // the help shows no default
	}
	begin := func(isText bool) func(string) error {
		return func(value string) error {
			t.groups = append(t.groups, termGroup{isText, []string{value}})
			return nil
		}
	}
	define("where", "only events with FIELD=VALUE, or with FIELD!=VALUE; repeatable", begin(false))
	define("text", "only events that contain this text; repeatable", begin(true))
	define("or", "an alternative to the --where or --text before it; repeatable", t.or)
}

func (t *terms) or(value string) error {
	if len(t.groups) == 0 {
		return errors.New("it must follow --where or --text, as in --where user=ann --or user=bob")
	}
	last := &t.groups[len(t.groups)-1]
	last.alternatives = append(last.alternatives, value)
	return nil
}

func (t *terms) addTo(q *events.Query) {
	for _, g := range t.groups {
		switch single := len(g.alternatives) == 1; {
		case single && g.isText:
			q.Text = append(q.Text, g.alternatives[0])
		case single:
			q.Where = append(q.Where, g.alternatives[0])
		case g.isText:
			q.AnyText = append(q.AnyText, g.alternatives)
		default:
			q.Any = append(q.Any, g.alternatives)
		}
	}
}
