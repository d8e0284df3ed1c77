package services

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/testkit/tally"
)

func TestOtherLabelsAreRefused(t *testing.T) {
	m := newMachine(t).boot() // at the first boot, the signer serves the port to the storage domain
	for route, allowed := range map[[2]Peer]func(Label) bool{
		{PeerEngine, PeerSigner}:  func(l Label) bool { return l == LabelOpen || l == LabelSign },
		{PeerEngine, PeerStorage}: func(l Label) bool { return l == LabelOpen || l == LabelVerify || l/256 == 1 },
		{PeerStorage, PeerSigner}: func(l Label) bool { return l == LabelFound || l/256 == 1 },
	} {
		for n := range Label(2048) {
			label := n%1024 | n/1024<<16
			if allowed(label) {
				continue
			}
			for _, out := range [][]byte{nil, make([]byte, 1024)} {
				if got := m.call(route[0], route[1], Message{Label: label, A: port.Version, Out: out}); got != malformed {
					t.Errorf("label %d from domain %d to domain %d: got %d", label, route[0], route[1], got)
				}
			}
		}
	}
}

func TestStorageDomainCannotNameTheKeys(t *testing.T) {
	m := newMachine(t).boot()
	for name, visible := range map[string]bool{"vaults": true, "..": false, "../keys": false, "vaults/../../keys": false, "/signer/keys": false, "signer/keys": false, "keys": false} {
		got := m.call(PeerStorage, PeerSigner, Message{Label: LabelPort + Label(port.OpStat), In: []byte(name), Out: make([]byte, port.StatBytes)})
		if (got > 0) != visible {
			t.Errorf("stat %s: got %d", name, got)
		}
	}
}

func TestRulesOutlastTheRun(t *testing.T) {
	m := newMachine(t).boot()
	m.session(10)
	e := m.afterCut().run()
	fork := proof.Checkpoint{Origin: origin, Size: 4, Root: merkle.LeafHash([]byte("fork"))}
	_, err := decode(e.ask(PeerSigner, Message{Label: LabelSign, In: wire.Append(nil, 0, &wire.Sign{Head: fork, Old: 4})}))
	if !errors.Is(err, base.ErrRefused) {
		t.Errorf("a second root for size 4: got %v", err)
	}
	// Without its top folder, the store would count as empty.
	if got := port.Errno(e.port(port.OpRename, 0, 0, []byte("vaults\x00other"), nil)); got != port.ErrDenied {
		t.Errorf("renaming the top folder: got %v", got)
	}
}

func TestVerify(t *testing.T) {
	key, text := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), []byte("text")
	valid := slices.Concat([]byte(key.Public().(ed25519.PublicKey)), ed25519.Sign(key, text), text)
	for length, expected := range map[int]int64{100: 1, 99: 0, 96: 0, 95: malformed, 0: malformed} {
		if got := new(Storage).Serve(PeerEngine, Message{Label: LabelVerify, In: valid[:length]}); got != expected {
			t.Errorf("%d of %d bytes: got %d, expected %d", length, len(valid), got, expected)
		}
	}
}

func TestEngineCannotStartAConsoleLine(t *testing.T) {
	const forged = "x\nverifier key forged"
	m := newMachine(t).boot()
	e := &engine{m: m}
	m.console = nil
	e.port(port.OpMkdir, 0, 0, []byte(forged), nil)
	e.port(port.OpOpen, int64(port.AllRights), port.Create, []byte("vaults/main/"+forged), nil)
	e.ask(PeerSigner, Message{Label: LabelSign, In: wire.Append(nil, 0, &wire.Sign{Head: proof.Checkpoint{Origin: forged}})})
	m.storage.domain.report(errors.New(forged))
	for _, line := range m.console {
		if _, text, _ := strings.Cut(line, ": "); !strings.HasPrefix(text, "error: ") {
			t.Errorf("the console shows %q", line)
		}
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// mutate changes some parts of a real call, so that it gets past the first checks.
func mutate(r *rand.Rand, m, other Message) Message {
	number := func() int64 {
		return pick(r, r.Int64N(4), r.Int64N(40), -1, 1<<32, 1<<44, math.MaxInt64-Window, math.MaxInt64, math.MinInt64)
	}
	m.In = bytes.Clone(m.In)
	for range r.IntN(3) {
		switch r.IntN(7) {
		case 0:
			m.Label = pick(r, other.Label, Label(r.IntN(20)), LabelPort+Label(r.IntN(20)), Label(r.Uint32()))
		case 1:
			m.A = number()
		case 2:
			m.B = number()
		case 3:
			m.In = pick(r, bytes.Clone(other.In), m.In[:r.IntN(len(m.In)+1)], make([]byte, r.IntN(200)))
		case 4:
			m.Out = make([]byte, pick(r, 0, 1, r.IntN(100), r.IntN(2000), Window))
		default:
			if len(m.In) > 0 {
				m.In[r.IntN(len(m.In))] = pick(r, 0, 0xff, byte(r.Uint32()))
			}
		}
	}
	return m
}

// A panic would halt the domain until the next boot.
func TestArbitraryCallsDoNotPanic(t *testing.T) {
	recorded, calls := newMachine(t), map[Peer][]Message{}
	recorded.observe = func(to Peer, m Message, _ int64) {
		if to == PeerSigner || to == PeerStorage {
			calls[to] = append(calls[to], Message{m.Label, m.A, m.B, bytes.Clone(m.In), make([]byte, len(m.Out))})
		}
	}
	recorded.boot()
	store, keys := clone(recorded.store), clone(recorded.keys)
	recorded.session(10, 5000)
	for seed := range tally.Seeds(uint64(tally.RareCases(12, 12, 600, 6000))) {
		r, m := rand.New(rand.NewPCG(seed, 0)), newMachine(t)
		switch seed % 6 {
		case 0: // the first boot
		case 1:
			m.store, m.keys = nil, nil
		case 2:
			m.store = clone(store)
		default:
			m.store, m.keys = clone(store), clone(keys)
		}
		m.boot()
		for _, route := range [][2]Peer{{PeerEngine, PeerStorage}, {PeerEngine, PeerSigner}, {PeerStorage, PeerSigner}} {
			for _, call := range calls[route[1]] {
				for _, call := range []Message{call, mutate(r, call, pick(r, calls[route[1]]...))} {
					got := m.call(route[0], route[1], call)
					if len(call.Out) > 0 && got > int64(len(call.Out)) {
						t.Fatalf("seed %d: label %d returned %d bytes in a buffer of %d", seed, call.Label, got, len(call.Out))
					}
				}
			}
		}
	}
}
