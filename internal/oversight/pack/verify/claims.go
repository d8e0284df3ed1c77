package verify

import (
	"encoding/json"
	"strconv"
	"strings"

	"graven/internal/oversight/pack/layout"
)

// claims are the members of a line of trail.jsonl that the log alone does not give. Each is checked in its own way.
type claims struct {
	Record, Op uint64
	Latest     bool
	File       string
	Stamped    string
	ValueKey   string `json:"value_key"`
	Erased     uint64
	Lost       uint64
	layout.Remarks
}

func parseClaims(line []byte) (claims, error) {
	if c, ok := scanClaims(string(line)); ok {
		return c, nil
	}
	var c claims
	err := json.Unmarshal(line, &c)
	return c, err
}

// scanClaims reads a line that has only printable ASCII, the usual members, and no escapes or blanks between tokens. It
// gives the same result as package json, several times as fast.
func scanClaims(line string) (c claims, ok bool) {
	line, ok = strings.CutSuffix(line, "}\n")
	for i := 0; ok && i < len(line); i++ {
		ok = ' ' <= line[i] && line[i] <= '~' && line[i] != '\\'
	}
	for opening := `{"`; ok; opening = `,"` {
		member, opened := strings.CutPrefix(line, opening)
		name, value, _ := strings.Cut(member, `"`)
		if !opened || !strings.HasPrefix(value, ":") {
			break
		}
		line, ok = c.scanMember(name, value[1:])
		if line == "" {
			return c, ok
		}
	}
	return c, false
}

// scanMember reads the value with which a text begins.
func (c *claims) scanMember(name, text string) (rest string, ok bool) {
	switch name {
	case "record":
		return scanNumber(text, &c.Record)
	case "op":
		return scanNumber(text, &c.Op)
	case "version", "size":
		return scanNumber(text, new(uint64))
	case "latest":
		c.Latest = strings.HasPrefix(text, "true")
		return strings.CutPrefix(text, strconv.FormatBool(c.Latest))
	case "file":
		return scanText(text, &c.File)
	case "stamped":
		return scanText(text, &c.Stamped)
	case "value_key":
		return scanText(text, &c.ValueKey)
	case "reason":
		return scanText(text, &c.Reason)
	case "claimed_actor":
		return scanText(text, &c.ClaimedActor)
	case "time", "actor", "action", "kind", "table", "row", "key", "sha256", "type", "class", "evidence", "stored":
		return scanText(text, new(string))
	}
	return "", false
}

func scanNumber(text string, n *uint64) (rest string, ok bool) {
	digits, _, _ := strings.Cut(text, ",")
	number, err := strconv.ParseUint(digits, 10, 64)
	*n = number
	leadingZero := len(digits) > 1 && digits[0] == '0'
	return text[len(digits):], err == nil && !leadingZero
}

func scanText(text string, s *string) (rest string, ok bool) {
	text, opened := strings.CutPrefix(text, `"`)
	*s, rest, ok = strings.Cut(text, `"`)
	return rest, opened && ok
}
