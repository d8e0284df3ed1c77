package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"graven/internal/format/record/retention"
)

// An object can leave the index while a hold stands in for its floor. A reminder in owedFolder then says what lock the
// object is owed. Its key begins with the end of the lock in compliance mode, so a listing shows which are due.
const (
	owedFolder = "owed/"
	dueLayout  = "20060102T150405Z"
)

// reminder is the content of an object in owedFolder. An empty version replaces it when it is done.
type reminder struct {
	Object
	Floor time.Time `json:"floor"`
}

// remind follows the upload of the index. After a crash between the two, the objects keep their holds.
func (p *pass) remind(parts []part) error {
	for i, part := range parts {
		text, err := json.Marshal(reminder{part.Object, part.Floor})
		if err == nil {
			err = p.putUnlocked(fmt.Sprintf("%s%s-%d-%d.json", owedFolder, part.Lock.Until.UTC().Format(dueLayout), p.last.Generation, i), text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) putUnlocked(key string, text []byte) error {
	_, err := p.bucket.Put(p.ctx, p.dir.prefix+key, bytes.NewReader(text), PutOptions{Size: int64(len(text))})
	return err
}

// settleOwed carries out the reminders that are due, if this pass has listed the folder.
func (p *pass) settleOwed() error {
	if p.listing == nil {
		return nil
	}
	due, inUse := owedFolder+p.now().UTC().Format(dueLayout), p.last.objects()
	for _, l := range p.listing {
		if !strings.HasPrefix(l.Key, owedFolder) || l.Key > due || !l.Current || l.Size == 0 {
			continue
		}
		if err := p.refused(p.settle(l.Object, inUse)); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) settle(at Object, inUse map[Object]*part) error {
	text, err := p.readSmall(at)
	if err != nil {
		return err
	}
	var r reminder
	if json.Unmarshal(text, &r) != nil || !isReleasable(r.Key) || r.Version == "" || inUse[r.Object] != nil || r.Object == p.last.Object {
		p.note("%s names no replaced object, and was ignored", at.Key)
		return nil
	}
	o, now := p.dir.full(r.Object), p.now()
	lock, err := p.bucket.Lock(p.ctx, o)
	if err == nil && r.Floor.After(later(lock.Until, now.Add(minLock))) {
		if lock.Mode == retention.Compliance && lock.Until.After(now) {
			return nil
		}
		err = p.bucket.Retain(p.ctx, o, Lock{Mode: retention.Governance, Until: wholeSecond(r.Floor)}, false)
	}
	if err == nil {
		err = p.bucket.Hold(p.ctx, o, false)
	}
	if err != nil && !errors.Is(err, ErrNoObject) {
		return err
	}
	return p.putUnlocked(at.Key, nil)
}

// readSmall returns the beginning of an object, or nil if there is none.
func (p *pass) readSmall(o Object) ([]byte, error) {
	body, _, err := p.bucket.Get(p.ctx, p.dir.full(o), 0, -1)
	if errors.Is(err, ErrNoObject) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, 4<<10))
}

// isSpent reports whether version i of a listing is a reminder that can be deleted. The empty version goes last, so that
// the reminder does not become current again.
func isSpent(listing []Listed, i int) bool {
	l := listing[i]
	return strings.HasPrefix(l.Key, owedFolder) && (!l.Current || l.Size == 0 && (i+1 == len(listing) || listing[i+1].Key != l.Key))
}
