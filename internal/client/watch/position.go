package watch

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"sync"

	"graven/internal/format/errvalue"
	"graven/internal/format/merkle"
)

// place is where a change or an event is in the order of a watch.
type place struct {
	seq  uint64
	key  []byte
	line uint64 // of an event in its batch, from 1; 0 for a change
}

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.seq, o.seq), bytes.Compare(p.key, o.key), cmp.Compare(p.line, o.line))
}

// spell returns the position of a place under a prefix, in the log that had this root at this size.
func (p place) spell(prefix []byte, size uint64, root merkle.Hash) string {
	text := fmt.Sprintf("%d.%x.%d.%d.", p.seq, p.key[len(prefix):], p.line, size)
	sum := sha256.Sum256(fmt.Appendf(root[:], "%s%s", text, prefix))
	return text + hex.EncodeToString(sum[:16])
}

var positionForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{1,15})\.((?:[0-9a-f]{2})*)\.(\d{1,15})\.([1-9]\d{0,14})\.[0-9a-f]{32}$`)
})

// parsePosition returns the place and the size that a position names. It does not check that they are true.
func parsePosition(text string, prefix []byte, ofEvent bool) (p place, size uint64, err error) {
	found := positionForm().FindStringSubmatch(text)
	if found == nil || (found[3] != "0") != ofEvent {
		return p, 0, fmt.Errorf("%w: %.40q is not a position of such a watch", errvalue.ErrInvalid, text)
	}
	// The pattern has checked all four.
	p.seq, _ = strconv.ParseUint(found[1], 10, 64)
	p.key, _ = hex.AppendDecode(bytes.Clone(prefix), []byte(found[2]))
	p.line, _ = strconv.ParseUint(found[3], 10, 64)
	size, _ = strconv.ParseUint(found[4], 10, 64)
	return p, size, nil
}
