package record

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// The document of a witness record (docs/format.md §3):
//
//	{"v":1,"kind":"witness","policy":["witness w1 … https://…","quorum w1"],"mirrors":[],"wait":0}

// MaxWait bounds [Witnesses.Wait], in milliseconds.
const MaxWait = 600_000

// Witnesses says who is asked to cosign a vault's checkpoints.
type Witnesses struct {
	// Policy are the lines of a C2SP tlog-policy, at least one, without their line feeds. None is
	// of a log: its key is the authority's to say. What they mean is not known here.
	Policy []string
	// Mirrors are the names in Policy of those who get the records too; sorted, no duplicates.
	Mirrors []string
	// Wait is how long a server's receipt waits for the quorum, in milliseconds; 0: not at all.
	Wait uint64
}

// Append appends the document. The error is a [*FieldError].
func (w *Witnesses) Append(dst []byte) ([]byte, error) {
	if e := w.check(); e != nil {
		return dst, e
	}
	dst = appendStrings(dst, `{"v":1,"kind":"witness","policy":`, w.Policy)
	dst = appendStrings(dst, `,"mirrors":`, w.Mirrors)
	return append(appendInt(dst, `,"wait":`, w.Wait), '}'), nil
}

// ParseWitnesses parses what Append writes and nothing else. Errors are those of [ParsePolicy].
func ParseWitnesses(doc []byte) (*Witnesses, error) {
	p := scanner{b: doc}
	if _, err := p.documentStart(KindWitness, 1); err != nil {
		return nil, err
	}
	w := &Witnesses{Policy: p.strings(`,"policy":`), Mirrors: p.strings(`,"mirrors":`), Wait: p.int(`,"wait":`)}
	p.lit("}")
	if p.end() == nil {
		p.refuse(0, w.check())
	}
	if p.err != nil {
		return nil, p.err
	}
	return w, nil
}

func (w *Witnesses) check() *FieldError {
	if len(w.Policy) == 0 {
		return invalid("policy", "empty", "at least a quorum line")
	}
	for _, line := range w.Policy {
		if !utf8.ValidString(line) || strings.Contains(line, "\n") {
			return invalidText("policy", line, "one line of UTF-8")
		}
	}
	for i, name := range w.Mirrors {
		if !utf8.ValidString(name) || i > 0 && name <= w.Mirrors[i-1] {
			return invalidText("mirrors", name, "sorted, unique UTF-8 names")
		}
	}
	if w.Wait > MaxWait {
		return invalid("wait", strconv.FormatUint(w.Wait, 10), "at most "+strconv.Itoa(MaxWait)+" milliseconds")
	}
	return nil
}
