package trust

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/strictjson"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// wantedSubject spells a subject of the command line as package proof does, so
// that a key may be given in any way that the other verbs take, and JSON in any
// order and with any white space.
func wantedSubject(s string) (string, error) {
	word, rest, colon := strings.Cut(s, ":")
	if !colon { // a key, whatever it is called
		return plainSubject(s)
	}
	isJSON := strings.HasPrefix(strings.TrimSpace(rest), "{")
	var subject string
	var err error
	switch word {
	case "space":
		return s, nil
	case "record", "signed", "size", "handover", "transition":
		var n uint64
		if n, err = cli.ParseSeq(rest); err != nil {
			err = cli.Usage("expected a number after %s:", word)
		}
		subject = strconv.FormatUint(n, 10)
	case "op":
		subject, err = opSubject(rest)
	case "list", "count":
		if isJSON {
			subject, err = rangeSubject(rest, word == "list")
			break
		}
		var prefix []byte
		prefix, err = cli.ParsePrefix(rest)
		subject = record.RangeSubject{Space: record.SpaceUser, Prefix: prefix}.Format()
	case "history", "past":
		if isJSON {
			subject, err = keySubject(rest, word == "past")
			break
		}
		subject, err = chainSubject(word, rest)
	default:
		return plainSubject(s)
	}
	if err != nil {
		return "", fmt.Errorf("subject %s: %w; write a key that begins with %s: as %s…", s, err, word, cli.KeyPrefix)
	}
	return word + ":" + subject, nil
}

// plainSubject spells the subject that is a user's key.
func plainSubject(s string) (string, error) {
	if s == "" {
		return "", nil // none was given
	}
	key, err := cli.ParseKey(s)
	if err != nil {
		return "", err
	}
	for _, special := range proof.SubjectWords {
		if strings.HasPrefix(string(key), special) {
			return cli.KeyPrefix + base64.StdEncoding.EncodeToString(key), nil
		}
	}
	if !utf8.Valid(key) {
		return cli.KeyPrefix + base64.StdEncoding.EncodeToString(key), nil
	}
	return string(key), nil
}

// chainSubject spells history:KEY, past:SEQ:KEY and past:TIME:KEY.
func chainSubject(word, rest string) (string, error) {
	if word == "history" {
		key, err := cli.ParseKey(rest)
		return record.FormatSubject(record.SpaceUser, key), err
	}
	m, text, ok := cli.ParseMoment(rest)
	if !ok {
		return "", cli.Usage("expected past:SEQ:KEY, or past:TIME:KEY with a time in UTC (2026-11-21T12:00:00Z) or a date (2026-11-21)")
	}
	key, err := cli.ParseKey(text)
	return record.FormatSubjectAt(record.SpaceUser, key, m), err
}

// keySubject spells the JSON of a key, with the moment, which the past must have.
func keySubject(text string, past bool) (string, error) {
	o, err := strictjson.ParseObject([]byte(text))
	if err != nil {
		return "", err
	}
	space, key, m := o.Space(), o.Key("key"), o.Moment()
	if past && m == (record.Moment{}) && o.Err == nil {
		o.Err = cli.Usage("the field at or time is missing")
	}
	return record.FormatSubjectAt(space, key, m), o.EndKey(key)
}

// rangeSubject spells the JSON of a list or a count.
func rangeSubject(text string, list bool) (string, error) {
	o, err := strictjson.ParseObject([]byte(text))
	if err != nil {
		return "", err
	}
	s := record.RangeSubject{Space: o.Space(), Prefix: o.Key("prefix"), From: o.Key("from"), To: o.Key("to")}
	if list {
		if limit := o.Number("limit"); limit != nil {
			s.Limit = *limit
		}
		s.Reverse, s.Compact = o.Flag("reverse"), o.Flag("compact")
	}
	m := o.Moment()
	s.At, s.Time = m.At, m.Time
	return s.Format(), o.End()
}

func opSubject(text string) (string, error) {
	o, err := strictjson.ParseObject([]byte(text))
	if err != nil {
		return "", err
	}
	seq, op := o.Number("seq"), o.Number("op")
	if err := o.End(); err != nil {
		return "", err
	}
	if seq == nil || op == nil {
		return "", cli.Usage(`expected op:{"seq":SEQ,"op":N}`)
	}
	return fmt.Sprintf(`{"seq":%d,"op":%d}`, *seq, *op), nil
}

// checkSubject is [proof.Result.CheckSubject] with both subjects as --subject takes them.
func checkSubject(r *proof.Result, want string) error {
	if r.CheckSubject(want) == nil {
		return nil
	}
	return fmt.Errorf("%w: the proof is about %s, expected %s", proof.ErrSubject, cli.Quoted(subjectText(r.Subject())), cli.Quoted(subjectText(want)))
}

// subjectText is a subject on one line, which --subject takes again: what would not
// show there is escaped in JSON, and a key is written as the other verbs write it.
func subjectText(s string) string {
	if cli.Plain(s) {
		return s
	}
	word, rest, _ := strings.Cut(s, ":")
	switch {
	case word == "space":
		return cli.OneLine(s)
	case !strings.HasPrefix(rest, "{") || !slices.Contains(proof.SubjectWords, word+":"):
		return cli.KeyPrefix + base64.StdEncoding.EncodeToString([]byte(s))
	}
	var out strings.Builder
	for _, r := range s {
		switch {
		case record.Visible(r):
			out.WriteRune(r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&out, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.String()
}
