package wire

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Request is a statement in JSON. Its parameters are values as JSON has them: a list for an array, anything for jsonb,
// and a string for all that JSON has no word for, such as a date.
type Request struct {
	SQL  string            `json:"sql"`
	Args []json.RawMessage `json:"args"`
}

// UnmarshalJSON implements [json.Unmarshaler]. Names are taken as they are written above, and once: of two statements
// somebody between client and server might have looked at the other one.
func (r *Request) UnmarshalJSON(b []byte) error {
	in := json.NewDecoder(bytes.NewReader(b))
	if open, err := in.Token(); err != nil || open != json.Delim('{') {
		return fmt.Errorf("%.80s", b)
	}
	fields := map[string]any{"sql": &r.SQL, "args": &r.Args}
	for in.More() {
		t, err := in.Token()
		if err != nil {
			return err
		}
		name, _ := t.(string) // it is one
		if fields[name] == nil {
			return fmt.Errorf("field %.80q: expected sql and args, each at most once", name)
		}
		if err := in.Decode(fields[name]); err != nil {
			return err
		}
		delete(fields, name)
	}
	return nil
}

// Answer is what a statement gave: of several without parameters, the last one.
type Answer struct {
	Columns []Field             `json:"columns"`
	Rows    [][]json.RawMessage `json:"rows"`
	// Tag says what was done, such as "UPDATE 2".
	Tag string `json:"tag"`
	// Erased has the notices about erased rows that the statements have left out.
	Erased []string `json:"erased,omitempty"`
	// Warnings has the messages of that severity. Those of the commit are in the last answer.
	Warnings []string `json:"warnings,omitempty"`
}

// Field is a column of an answer.
type Field struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// maxAnswer bounds the bytes of the values in all answers to a request.
const maxAnswer = 16 << 20

// AnswerJSON runs a request in JSON, or a list of them, which are one transaction. The answer is one in JSON, or a list
// of as many. may is asked before each statement whether the user may still read, or write; keep, before anything is
// committed, whether there is room for so many bytes of an answer. An error says that nothing was changed, unless its
// code is [sqlstate.Unknown].
//
// parts is for the record of reads. Even after an error, it yields the Purpose and
// Case of each run of statements that started with the same settings. If there are several, each has its statements
// in Query, in the form of a request.
func AnswerJSON(ctx context.Context, db *sql.DB, actor string, may func(ctx context.Context, what sql.Need) error, keep func(bytes int) error, body []byte) (answer any, parts iter.Seq[Shown], err error) {
	a := &answerer{keep: keep}
	answer, err = a.answer(ctx, db, actor, may, body)
	return answer, a.purposes.all, err
}

func (a *answerer) answer(ctx context.Context, db *sql.DB, actor string, may func(ctx context.Context, what sql.Need) error, body []byte) (answer any, err error) {
	defer guard(&err)
	a.memory.keep = a.keep
	if err := a.memory.use(bodyMemory(body)); err != nil {
		return nil, err
	}
	requests, list, err := readRequests(body)
	if err != nil {
		return nil, sqlstate.New(sqlstate.Syntax, `the request must be {"sql": "…", "args": […]} or a list of such objects: %v`, err)
	}
	// Package json turns half of a surrogate pair into U+FFFD, so two different strings would be stored as one.
	// NUL is left to the type that receives it.
	if err := types.CheckJSONEscapes(strings.ReplaceAll(string(body), "u0000", "u0001")); err != nil {
		return nil, err
	}
	steps, err := stepsOf(ctx, requests, &a.memory)
	if err != nil {
		return nil, err
	}
	s, err := db.Session(actor)
	if err != nil {
		return nil, err
	}
	defer s.Close() // what was committed is, whatever the engine says to the end
	s.Guard(may)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.Attach(sql.Client{Cancel: cancel, Terminate: cancel})
	a.session = s
	ctx = withRights(ctx, may)
	var answers []Answer
	try := func() (err error) {
		answers, err = a.all(ctx, steps, len(requests))
		return err
	}
	if err = try(); a.again && (sqlstate.Of(err) == sqlstate.SerializationFailure || sqlstate.Of(err) == sqlstate.Deadlock) {
		err = s.Retry(try)
	}
	if err != nil {
		return nil, s.Redact(err)
	}
	if list {
		return answers, nil
	}
	return answers[0], nil
}

func readRequests(body []byte) (requests []Request, list bool, err error) {
	if !utf8.Valid(body) {
		return nil, false, errors.New("the body is not valid UTF-8")
	}
	list = bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte("["))
	in := json.NewDecoder(bytes.NewReader(body))
	if list {
		err = in.Decode(&requests)
	} else {
		requests = make([]Request, 1)
		err = in.Decode(&requests[0])
	}
	if err == nil {
		if _, behind := in.Token(); !errors.Is(behind, io.EOF) {
			err = errors.New("there is extra data after the JSON value")
		}
	}
	return requests, list, err
}

// step is one statement of a request.
type step struct {
	sql.Statement
	args []json.RawMessage
	of   int // the request

	source *string // the request's text if the tree was dropped, or nil
	index  int     // of the statement in source
}

// stepsOf reads all statements before any of them runs.
func stepsOf(ctx context.Context, requests []Request, memory *allowance) (steps []step, err error) {
	parsed := 0 // bytes
	for i, r := range requests {
		if err := interruption(ctx); err != nil {
			return nil, err
		}
		list, err := sql.Parse(r.SQL)
		if err != nil {
			return nil, err
		}
		if len(list) == 0 {
			return nil, sqlstate.New(sqlstate.Syntax, "there is no statement in %.200q", r.SQL)
		}
		if err := memory.use(len(list) * statementMemory); err != nil {
			return nil, err
		}
		for j, st := range list {
			next := step{Statement: st, args: r.Args, of: i}
			if parsed > keptTrees {
				next = next.withoutTree(&requests[i].SQL, j)
			}
			steps = append(steps, next)
		}
		parsed += len(r.SQL)
	}
	for i, st := range steps {
		switch st.Statement.Statement.(type) {
		case *syntax.Copy:
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "COPY requires a client that uses the PostgreSQL protocol")
		case *syntax.Commit:
			if i < len(steps)-1 { // if one of them failed, the answer would say so of all
				return nil, errreason.With(sqlstate.New(sqlstate.FeatureNotSupported, "statements after COMMIT: a request is one transaction; send them in a separate request"), errreason.AfterCommit)
			}
		}
	}
	return steps, nil
}

type answerer struct {
	session *sql.Session
	keep    func(bytes int) error
	size    int  // of the values so far
	kept    int  // of them: what there is room for
	again   bool // it is a single statement, whose transaction was begun here

	purposes batchPurposes
	memory   allowance // for all but the text of the request and of the values
}

// room sees to it that the answer has room. Behind a commit it would be too late to say that there is none.
func (a *answerer) room() error {
	need := 2 * a.size // the values, and the text that is made of them
	if need <= a.kept {
		return nil
	}
	err := a.keep(need - a.kept)
	a.kept = need
	return err
}

// all runs the statements, and commits what they change.
func (a *answerer) all(ctx context.Context, steps []step, requests int) (answers []Answer, err error) {
	s := a.session
	defer func() {
		if err != nil {
			s.Fail()
			_ = s.End(ctx) // it forgets what has failed
		}
	}()
	a.size, answers = 0, make([]Answer, requests)
	a.purposes = batchPurposes{steps: steps}
	defer func(before int) { a.memory.used = before }(a.memory.used) // a retry replaces the answers
	var trees reparser
	for i, st := range steps {
		if err := cmp.Or(interruption(ctx), trees.restore(&st)); err != nil {
			return nil, err
		}
		a.purposes.note(i, purposeOf(s))
		s.Active(st.Text)
		if len(steps) > 1 {
			if err := s.Begin(); err != nil {
				return nil, err
			}
		}
		if err := a.session.Admit(ctx, st.Statement.Statement); err != nil {
			return nil, err
		}
		if _, ends := st.Statement.Statement.(*syntax.Commit); ends {
			if err := a.room(); err != nil {
				return nil, err
			}
		}
		if err := a.run(ctx, st, len(steps) == 1, &answers[st.of]); err != nil {
			return nil, err
		}
	}
	if s.Status() != 'I' && !s.Implicit() {
		return nil, sqlstate.New(sqlstate.NoTransaction, "BEGIN without COMMIT: a transaction cannot outlive a request; nothing was changed")
	}
	if s.Writing() {
		if err := a.session.Admit(ctx, &syntax.Commit{}); err != nil {
			return nil, err
		}
	}
	if err := a.room(); err != nil {
		return nil, err
	}
	return answers, s.End(ctx)
}

func (a *answerer) run(ctx context.Context, st step, alone bool, out *Answer) error {
	p, err := a.session.PrepareContext(ctx, st.Statement, nil)
	if err != nil {
		return err
	}
	defer p.Close()
	kinds := p.Params()
	if len(kinds) != len(st.args) {
		return sqlstate.New(sqlstate.UndefinedParameter, "the statement has %d parameters, and args has %d", len(kinds), len(st.args))
	}
	values, before := make([]any, len(st.args)), a.memory.used
	for i, raw := range st.args {
		if values[i], err = a.argument(ctx, kinds[i], raw); err != nil {
			return err
		}
	}
	defer func(arguments int) { a.memory.used -= arguments }(a.memory.used - before)
	out.Columns, out.Rows = []Field{}, [][]json.RawMessage{}
	for _, c := range p.Columns() {
		if err := a.memory.use(columnMemory + len(c.Name)); err != nil {
			return err
		}
	}
	if alone && returning(st.Statement, p) {
		a.again = true
		if err := a.session.Begin(); err != nil {
			return err
		}
	}
	a.session.Notify = func(severity string, what *sqlstate.Error) {
		if errors.Is(what, retention.ErrErased) {
			out.Erased = append(out.Erased, what.Message)
		} else if severity == "WARNING" && !slices.Contains(out.Warnings, what.Message) {
			out.Warnings = append(out.Warnings, what.Message)
		}
	}
	var refused error // Run would make an error of SQL of it
	describe := func(columns []sql.Column) {
		for _, c := range columns {
			out.Columns = append(out.Columns, Field{c.Name, c.Type.String()})
		}
	}
	out.Tag, err = p.RunDescribing(ctx, values, describe, func(row []any) error {
		if refused = a.memory.use((1 + len(row)) * valueMemory); refused != nil {
			return refused
		}
		line := make([]json.RawMessage, len(row))
		for i, v := range row {
			t := p.Columns()[i].Type
			line[i] = toJSON(a.session, t, v)
			a.size += len(line[i])
			if (t.Kind == types.JSON || t.Kind == types.JSONB) && !json.Valid(line[i]) {
				return sqlstate.New(sqlstate.TooComplex, "a JSON value in the result is nested too deeply")
			}
		}
		if a.size > maxAnswer {
			return errreason.With(sqlstate.New(sqlstate.LimitExceeded, "the result exceeds %d bytes; use LIMIT to fetch fewer rows at a time", maxAnswer), errreason.ResultTooLarge)
		}
		out.Rows = append(out.Rows, line)
		return nil
	})
	return cmp.Or(refused, err)
}

// returning reports whether a statement changes rows and answers with them. By itself it would be committed before the
// first of them comes: if there is no room for them, nobody would know what he has done.
func returning(st sql.Statement, p *sql.Prepared) bool {
	_, reads := st.Statement.(*syntax.Query)
	return !reads && sql.Writes(st) && len(p.Columns()) > 0
}

// fromJSON makes a parameter of what a request has for it, other than a list for an array.
func fromJSON(s *sql.Session, t types.Type, raw json.RawMessage) (any, error) {
	var text string
	switch first := raw[0]; {
	case string(raw) == "null":
		return nil, nil
	case !t.Array && (t.Kind == types.JSON || t.Kind == types.JSONB):
		text = string(raw)
	case first == '[' || first == '{':
		return nil, sqlstate.New(sqlstate.InvalidParameter, "%.80s is not valid for a parameter of type %s", raw, t)
	case first == '"':
		if err := json.Unmarshal(raw, &text); err != nil {
			return nil, err
		}
	default:
		text = string(raw) // a number, true or false
	}
	return s.ParseValue(t, text)
}

// toJSON writes a value: numbers as numbers, and what JSON has no word for as PostgreSQL shows it.
func toJSON(s *sql.Session, t types.Type, v any) json.RawMessage {
	switch v := v.(type) {
	case nil:
		return json.RawMessage("null")
	case []any:
		out := json.RawMessage("[")
		for i, part := range v {
			if i > 0 {
				out = append(out, ',')
			}
			out = append(out, toJSON(s, t.Elem(), part)...)
		}
		return append(out, ']')
	case bool:
		return json.RawMessage(map[bool]string{true: "true", false: "false"}[v])
	case float64:
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			return json.RawMessage(s.FormatValue(t, v))
		}
	}
	text := s.FormatValue(t, v)
	if t.IsInteger() && !t.IsRegistered() || t.Kind == types.Numeric && types.IsFinite(t, v) || t.Kind == types.JSON || t.Kind == types.JSONB {
		return json.RawMessage(text)
	}
	out, _ := json.Marshal(text) // a string always has one
	return out
}
