package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// act is what a client did.
type act struct {
	client     int
	vault, key string
	kind       actKind
	id         string // of the write
	value      string // written or read; "": none
	cond       *record.Cond
	wanted     string // the value that cond asks for; "": none

	call, back int64 // moments, in the order of all clients
	tries      int
	result     result
	seq        uint64 // the record of a write that was acknowledged
}

type actKind int

const (
	reads actKind = iota
	puts          // also with a condition
	deletes
	appends // a value without a key
)

type result int

const (
	nobodyKnows result = iota
	done
	refused // by its condition
)

func (a *act) String() string {
	kind := [...]string{"get", "put", "delete", "append"}[a.kind]
	text := fmt.Sprintf("%s %s %s %s=%q", a.id, kind, a.vault, a.key, strings.TrimRight(a.value, "0"))
	if a.cond != nil {
		text += fmt.Sprintf(" if it is %q", strings.TrimRight(a.wanted, "0"))
	}
	return text + fmt.Sprintf(" [%d %d] %s, %d tries, record %d", a.call, a.back, [...]string{"?", "done", "refused"}[a.result], a.tries, a.seq)
}

// diary is what clients did and saw. It outlives the bubble.
type diary struct {
	lab    *lab
	moment atomic.Int64

	mu    sync.Mutex // guards what follows
	acts  []*act
	heads map[string]map[uint64]merkle.Hash // by vault and size: what was signed
	notes map[string]map[string]uint64      // by vault: the signed checkpoints, and their sizes
	seen  int                               // heads that were seen, also again
}

// saw notes a signed checkpoint. There must not be another one of its size with another root.
func (d *diary) saw(vault string, size uint64, root merkle.Hash, note []byte, who string) {
	d.mu.Lock()
	if d.heads[vault] == nil {
		d.heads[vault], d.notes[vault] = map[uint64]merkle.Hash{}, map[string]uint64{}
	}
	d.notes[vault][string(note)] = size
	first, known := d.heads[vault][size]
	if !known {
		first, d.heads[vault][size] = root, root
	}
	d.seen++
	d.mu.Unlock()
	if first != root {
		d.lab.fail("vault %s: %s signs root %v for size %d; there was %v", vault, who, root, size, first)
	}
}

// client does one thing after the other, at any node, like somebody who wants it done: what got no
// answer it asks again, elsewhere and with the same id.
type client struct {
	*diary
	number int
	random *rand.Rand
	vaults []string
	keys   int
	last   map[string]string // by vault and key: what it read or wrote last
	long   bool              // some of its values go ahead of their groups, in blocks of their own
}

// next decides what to do.
func (c *client) next(n int) *act {
	a := &act{
		client: c.number, vault: c.vaults[c.random.IntN(len(c.vaults))],
		key: fmt.Sprint("key", c.random.IntN(c.keys)), id: fmt.Sprintf("%d/%d", c.number, n),
	}
	switch k := c.random.IntN(10); {
	case k < 4:
		a.kind = reads
		return a
	case k < 5:
		a.kind = deletes
		return a
	case k < 6:
		a.kind, a.key = appends, ""
	case k < 8:
		a.kind = puts
		a.wanted = c.last[a.vault+a.key]
		a.cond = &record.Cond{Kind: record.Absent}
		if a.wanted != "" {
			a.cond = &record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte(a.wanted))}
		}
	default:
		a.kind = puts
	}
	size := c.random.IntN(300)
	if c.long && c.random.IntN(10) == 0 {
		size += 256 << 10
	}
	a.value = fmt.Sprintf("%s: %0*d", a.id, size, 0)
	return a
}

// live acts until stop says so. What is begun is ended.
func (c *client) live(stop func() bool) {
	for n := 0; !stop(); n++ {
		a := c.next(n)
		a.call = c.moment.Add(1)
		c.do(a)
		if a.kind != reads || a.result == done {
			a.back = c.moment.Add(1)
			c.mu.Lock()
			c.acts = append(c.acts, a)
			c.mu.Unlock()
			c.lab.note("%v", a)
		}
		if a.result == done {
			c.last[a.vault+a.key] = a.value
		} else {
			delete(c.last, a.vault+a.key)
		}
		time.Sleep(time.Duration(c.random.IntN(300_000)) * time.Microsecond)
	}
}

// patience is how long a client tries to write: longer than there is trouble.
const patience = 15 * time.Minute

// do tries until there is an answer. A read is given up sooner.
func (c *client) do(a *act) {
	machines := c.lab.all()
	m := machines[c.random.IntN(len(machines))]
	for began := time.Now(); time.Since(began) < patience; a.tries++ {
		if a.tries > 0 {
			time.Sleep(time.Duration(20+c.random.IntN(200)) * time.Millisecond)
			machines = c.lab.all()
			m = machines[c.random.IntN(len(machines))]
		}
		if c.lab.wrong() != nil || a.kind == reads && a.tries == 3 {
			return
		}
		p := m.now()
		if p == nil || !p.ice.pass(p.over) {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(500+c.random.IntN(4000))*time.Millisecond)
		err := c.try(ctx, p, a)
		cancel()
		if p.ended.Load() || c.random.IntN(40) == 0 {
			if a.result = nobodyKnows; a.kind == reads {
				a.value = ""
			}
			continue // the answer did not come
		}
		var conflict *base.ConflictError
		switch {
		case err == nil:
			a.result = done
		case errors.As(err, &conflict):
			if a.result = refused; conflict.ID != "" || a.cond == nil {
				c.lab.fail("%v: %v", a, err)
			}
		case errors.Is(err, base.ErrInvalid), errors.Is(err, base.ErrDenied), errors.Is(err, base.ErrLimit), errors.Is(err, base.ErrNotFound):
			c.lab.fail("%v at node %d: %v", a, m.member.ID, err)
		default:
			if talk {
				c.lab.note("%v at node %d: %v", a, m.member.ID, err)
			}
			continue
		}
		a.tries++
		return
	}
	if a.kind != reads {
		c.lab.fail("%v: nobody does it", a)
	}
}

// try asks one node.
func (c *client) try(ctx context.Context, p *life, a *act) (err error) {
	n, who := p.node.Load(), fmt.Sprintf("node %d", p.machine.member.ID)
	if a.kind == reads {
		v, err := n.Barrier(ctx, a.vault)
		if err != nil {
			return err
		}
		w := v.View()
		c.saw(a.vault, w.Size(), w.Head().Root, w.Checkpoint(), who)
		a.value, err = read(w, a.key)
		return err
	}
	v, err := n.Vault(ctx, a.vault)
	if err != nil {
		return err
	}
	value, err := v.StageBytes(ctx, []byte(a.value), "")
	if err != nil {
		return err
	}
	tx := &vault.Tx{Actor: "client", ID: a.id}
	switch a.kind {
	case puts:
		tx.Put([]byte(a.key), value, vault.PutOptions{If: a.cond})
	case deletes:
		tx.Delete([]byte(a.key), vault.DeleteOptions{AllowAbsent: true})
	case appends:
		tx.Append(value, "text/plain")
	}
	r, err := v.Commit(ctx, tx)
	if err != nil {
		return err
	}
	c.saw(a.vault, r.Size, r.Root, r.Checkpoint, who)
	a.seq = r.Seq
	return nil
}
