// Package simnet simulates time and a bad network, for tests alone.
//
// A [World] has a clock that only it moves, and events that happen in order of time: functions
// that somebody asked for, and frames that arrive. All that is random follows from one seed, so
// a run that went wrong goes wrong again in the same way. It starts no goroutine; whoever tests
// with it should not either.
//
// Between the frames' sender and receiver lies a [Link], one for each direction. It loses,
// doubles and delays frames; frames with different delays overtake each other. A link may be
// cut: in one direction, or around a node, or between parts of the network.
//
// Invariants:
//   - The same seed and the same calls give the same events in the same order.
//   - Events at the same moment happen in the order in which they were asked for.
//   - What is on its way when a link is cut arrives nevertheless, unless the receiver is gone.
//
// Example:
//
//	w := simnet.New(seed)
//	w.Default = simnet.Link{Delay: time.Millisecond, Jitter: 5 * time.Millisecond, Drop: 0.05}
//	w.Attach(1, func(from uint64, frame []byte) { ... })
//	w.Every(100*time.Millisecond, tick)
//	w.Send(2, 1, frame)
//	w.Run(time.Minute)
package simnet

import (
	"container/heap"
	"math/rand/v2"
	"slices"
	"time"
)

// Link says what happens to frames in one direction. The zero value delivers all of them at once.
type Link struct {
	Delay     time.Duration // of every frame
	Jitter    time.Duration // at most so much more, evenly spread
	Drop      float64       // part of the frames that is lost, 0 to 1
	Duplicate float64       // part that arrives twice
	Late      float64       // part that comes much later: ten times Delay and Jitter
}

// Counts says what happened to frames, so that a test can tell that something did.
type Counts struct{ Sent, Delivered, Dropped, Duplicated, Cut int }

// World is a clock, a network, and a source of randomness. One goroutine uses it.
type World struct {
	// Rand is for whoever wants to decide something by chance, and for the world itself.
	Rand *rand.Rand
	// Default is the link between nodes that have none of their own. It may change at any time.
	Default Link
	Counts  Counts

	now    time.Duration // since the beginning
	events events
	number uint64 // of the next event

	receivers map[uint64]func(from uint64, frame []byte)
	links     map[pair]Link
	cuts      map[pair]bool
}

type pair struct{ from, to uint64 }

// New returns a world in which everything follows from the seed.
func New(seed uint64) *World {
	return &World{
		Rand:      rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15)),
		receivers: map[uint64]func(uint64, []byte){}, links: map[pair]Link{}, cuts: map[pair]bool{},
	}
}

// event is something that happens at a moment.
type event struct {
	at     time.Duration
	number uint64
	do     func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].number < e[j].number
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := len(*e) - 1
	x := (*e)[last]
	(*e)[last] = event{} // let its function go
	*e = (*e)[:last]
	return x
}

// Now returns how long the world has existed.
func (w *World) Now() time.Duration { return w.now }

// After lets do happen after a time, which may be 0: then after all that is due now.
func (w *World) After(wait time.Duration, do func()) {
	heap.Push(&w.events, event{w.now + max(0, wait), w.number, do})
	w.number++
}

// Every lets do happen again and again, until it returns false.
func (w *World) Every(wait time.Duration, do func() bool) {
	if wait <= 0 {
		panic("simnet: the time would stand still")
	}
	w.After(wait, func() {
		if do() {
			w.Every(wait, do)
		}
	})
}

// Step lets the next event happen, and reports whether there was one.
func (w *World) Step() bool {
	if len(w.events) == 0 {
		return false
	}
	e := heap.Pop(&w.events).(event)
	w.now = e.at
	e.do()
	return true
}

// Run lets a time pass, with all that happens in it.
func (w *World) Run(long time.Duration) {
	end := w.now + long
	for len(w.events) > 0 && w.events[0].at <= end {
		w.Step()
	}
	w.now = end
}

// RunUntil lets time pass until done returns true, which is asked after each event, and reports
// whether it did within the limit.
func (w *World) RunUntil(limit time.Duration, done func() bool) bool {
	end := w.now + limit
	for !done() {
		if len(w.events) == 0 || w.events[0].at > end {
			w.now = end
			return false
		}
		w.Step()
	}
	return true
}

// Attach lets a node receive frames; they are its own. It replaces what was attached before, and
// gets what was sent to that: networks do the same to a node that was restarted.
func (w *World) Attach(node uint64, take func(from uint64, frame []byte)) { w.receivers[node] = take }

// Detach lets a node be gone: what arrives for it is lost.
func (w *World) Detach(node uint64) { delete(w.receivers, node) }

// Send sends a copy of a frame.
func (w *World) Send(from, to uint64, frame []byte) {
	w.Counts.Sent++
	if w.cuts[pair{from, to}] {
		w.Counts.Cut++
		return
	}
	link, own := w.links[pair{from, to}]
	if !own {
		link = w.Default
	}
	if w.Rand.Float64() < link.Drop {
		w.Counts.Dropped++
		return
	}
	w.deliver(from, to, frame, link)
	if w.Rand.Float64() < link.Duplicate {
		w.Counts.Duplicated++
		w.deliver(from, to, frame, link)
	}
}

func (w *World) deliver(from, to uint64, frame []byte, link Link) {
	wait := link.Delay
	if link.Jitter > 0 {
		wait += time.Duration(w.Rand.Int64N(int64(link.Jitter)))
	}
	if w.Rand.Float64() < link.Late {
		wait += 10 * (link.Delay + link.Jitter)
	}
	frame = slices.Clone(frame)
	w.After(wait, func() {
		if take := w.receivers[to]; take != nil {
			w.Counts.Delivered++
			take(from, frame)
		}
	})
}

// SetLink gives one direction a link of its own.
func (w *World) SetLink(from, to uint64, l Link) { w.links[pair{from, to}] = l }

// Cut cuts one direction.
func (w *World) Cut(from, to uint64) { w.cuts[pair{from, to}] = true }

// Split cuts both directions between the nodes of different parts.
func (w *World) Split(parts ...[]uint64) {
	for i, a := range parts {
		for _, b := range parts[i+1:] {
			for _, x := range a {
				for _, y := range b {
					w.Cut(x, y)
					w.Cut(y, x)
				}
			}
		}
	}
}

// Heal ends all cuts.
func (w *World) Heal() { clear(w.cuts) }
