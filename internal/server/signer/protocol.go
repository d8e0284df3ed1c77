package signer

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// maxBody is more than the longest request or answer: the keys of a thousand vaults.
const maxBody = 4 << 20

// petition asks for a signature under a checkpoint; see the package's documentation.
type petition struct {
	key  string        // NAME+HHHHHHHH
	time uint64        // of a cosignature; 0 for the log's own key
	old  uint64        // the size that was signed last, as the server knows it
	path []merkle.Hash // from the smaller of the two sizes to the greater
	head proof.Checkpoint
}

func (p *petition) append(dst []byte) []byte {
	dst = fmt.Appendf(dst, "key %s\ntime %d\nold %d\n", p.key, p.time, p.old)
	for _, h := range p.path {
		dst = append(h.Append(dst), '\n')
	}
	return append(append(dst, '\n'), p.head.Text()...)
}

func parsePetition(text []byte) (p petition, err error) {
	fields, rest, ok := bytes.Cut(text, []byte("\n\n"))
	lines := strings.Split(string(fields), "\n")
	if !ok || len(lines) < 3 {
		return p, errors.New("expected lines with key, time and old, hashes, an empty line and a checkpoint")
	}
	p.key = strings.TrimPrefix(lines[0], "key ")
	for i, to := range []*uint64{&p.time, &p.old} {
		_, number, _ := strings.Cut(lines[1+i], " ")
		if *to, err = strconv.ParseUint(number, 10, 63); err != nil {
			return p, fmt.Errorf("line %d: %.40q has no number", 2+i, lines[1+i])
		}
	}
	for i, line := range lines[3:] {
		h, err := merkle.ParseHash(line)
		if err != nil {
			return p, fmt.Errorf("line %d: %w", 4+i, err)
		}
		p.path = append(p.path, h)
	}
	if p.head, err = proof.ParseCheckpointText(rest); err != nil {
		return p, err
	}
	if !bytes.Equal(p.append(nil), text) {
		return p, errors.New("the request is not in canonical form")
	}
	return p, nil
}

// documentMessage is what record.Document.SignedMessage gives, and nothing else that a key of a vault
// signs: no checkpoint, no request of an actor. Nor is it of an authority: that may name another key for
// the log, and whoever has that needs no signer for a second history.
var documentMessage = regexp.MustCompile(`^graven/(policy|witness)/v1\n[0-9a-f]{32}\n(0|[1-9][0-9]*) [A-Za-z0-9+/]{43}=\n\{"number":[1-9][0-9]*,"doc":"[^"\n]+"\}\n$`)

// cutMessage parts a request for a document's signature.
func cutMessage(text []byte) (key string, message []byte, err error) {
	line, message, ok := bytes.Cut(text, []byte("\n\n"))
	name, isKey := strings.CutPrefix(string(line), "key ")
	if !ok || !isKey {
		return "", nil, errors.New("expected a line with the key, an empty line and a message")
	}
	return name, message, nil
}
