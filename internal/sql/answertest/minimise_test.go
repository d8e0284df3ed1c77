package answertest

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/sqlgen"
)

// fault is a script whose last step has a wrong answer.
type fault struct {
	t        *testing.T
	seed     uint64
	postgres *database
	steps    []sqlgen.Step
	reason   string

	replays int    // that are left
	script  string // the smallest so far, with the answers
}

// minimise returns a short script with the same fault. It drops steps, and shrinks the statements that remain.
func (f *fault) minimise() string {
	f.replays = 80
	last := f.steps[len(f.steps)-1]
	f.drop(func(s sqlgen.Step) bool { return s.Kind == sqlgen.Query })
	if !strings.HasPrefix(f.reason, brokenStep) {
		r, _, _ := f.replay(f.steps[:len(f.steps)-1])
		last.SQL.Shrink(func() bool { return r.try(last).reason == f.reason })
		r.close()
	}
	f.shows(f.steps)
	f.drop(func(s sqlgen.Step) bool { return s.Kind == sqlgen.Control })
	for size := len(f.steps) / 2; size > 0; size /= 2 {
		for _, some := range slices.Backward(slices.Collect(slices.Chunk(f.steps, size))) {
			f.drop(func(s sqlgen.Step) bool {
				return slices.ContainsFunc(some, func(o sqlgen.Step) bool { return o.SQL == s.SQL })
			})
		}
	}
	for _, s := range f.steps {
		s.SQL.Shrink(func() bool { return f.shows(f.steps) })
	}
	return f.script
}

// drop removes some of the steps before the last, if the fault shows without them.
func (f *fault) drop(which func(sqlgen.Step) bool) {
	last := len(f.steps) - 1
	fewer := slices.DeleteFunc(slices.Clone(f.steps[:last]), func(s sqlgen.Step) bool { return which(s) && !s.Created && !s.Altered })
	fewer = append(fewer, f.steps[last])
	if len(fewer) < len(f.steps) && f.shows(fewer) {
		f.steps = fewer
	}
}

// shows reports whether a script has the fault.
func (f *fault) shows(steps []sqlgen.Step) bool {
	if f.replays == 0 {
		return false
	}
	f.replays--
	r, last, texts := f.replay(steps)
	defer r.close()
	if len(texts) < len(steps) || last.reason != f.reason {
		return false
	}
	f.script = strings.Join(texts, ";\n") + ";\n" + r.describe(last)
	return true
}

// replay runs steps on new databases, until one goes wrong.
func (f *fault) replay(steps []sqlgen.Step) (r *trial, last verdict, texts []string) {
	r = newTrial(f.t, f.seed, f.postgres)
	for _, s := range steps {
		last = r.run(s)
		texts = append(texts, last.statement.Text)
		if last.outcome == wrong {
			break
		}
	}
	return r, last, texts
}
