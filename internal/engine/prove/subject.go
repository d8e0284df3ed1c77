package prove

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Subject makes the proof whose [proof.Result.Subject] is the one that is given, from the newest
// state of the view.
func Subject(w *ledger.View, subject string) ([]byte, error) {
	word, rest, colon := strings.Cut(subject, ":")
	if !colon {
		return Key(w, []byte(subject))
	}
	number := func(of func(*ledger.View, uint64) ([]byte, error)) ([]byte, error) {
		n, err := strconv.ParseUint(rest, 10, 64)
		if err != nil || strconv.FormatUint(n, 10) != rest {
			return nil, badSubject(subject, "a number after "+word+":")
		}
		return of(w, n)
	}
	switch word {
	case "record":
		return number(func(w *ledger.View, n uint64) ([]byte, error) { return Record(w, n) })
	case "signed":
		return number(func(w *ledger.View, n uint64) ([]byte, error) { return Signed(w, n) })
	case "size":
		return number(func(w *ledger.View, n uint64) ([]byte, error) { return Consistency(w, n) })
	case "transition":
		return number(func(w *ledger.View, n uint64) ([]byte, error) { return Transition(w, n) })
	case "op":
		var seq, op uint64
		const form = `{"seq":%d,"op":%d}`
		if _, err := fmt.Sscanf(rest, form, &seq, &op); err != nil || fmt.Sprintf(form, seq, op) != rest {
			return nil, badSubject(subject, `op:{"seq":SEQ,"op":N}`)
		}
		return Op(w, seq, op)
	case "list", "count":
		s, err := record.ParseRangeSubject(rest)
		if err != nil {
			return nil, badSubject(subject, err.Error())
		}
		past, err := w.AsOf(record.Moment{At: s.At, Time: s.Time})
		if err != nil {
			return nil, err
		}
		q := ledger.Query{Prefix: s.Prefix, From: s.From, To: s.To, Limit: int(s.Limit), Reverse: s.Reverse, Compact: s.Compact}
		if past = past.In(s.Space); word == "count" {
			return Count(past, q)
		}
		return List(past, q)
	case "history", "past":
		space, key, at, err := record.ParseSubjectAt(rest)
		if err != nil {
			return nil, badSubject(subject, err.Error())
		}
		past, err := w.AsOf(at)
		if err != nil {
			return nil, err
		}
		if word == "history" {
			return History(past.In(space), key)
		}
		return Key(past.In(space), key)
	case "space":
		code, key, _ := strings.Cut(rest, ":")
		space, err := hex.DecodeString(code)
		if err != nil || len(space) != 1 {
			return nil, badSubject(subject, "two hex digits after space:")
		}
		return proveNamed(w.In(space[0]), subject, key)
	}
	return proveNamed(w, subject, subject)
}

// proveNamed proves a key as a subject writes it.
func proveNamed(w *ledger.View, subject, key string) ([]byte, error) {
	code, ok := strings.CutPrefix(key, "b64:")
	if !ok {
		return Key(w, []byte(key))
	}
	b, err := base64.StdEncoding.Strict().DecodeString(code)
	if err != nil {
		return nil, badSubject(subject, "base64 after b64:")
	}
	return Key(w, b)
}

func badSubject(subject, wanted string) error {
	return fmt.Errorf("%w: subject %q: expected %s", base.ErrInvalid, subject, wanted)
}
