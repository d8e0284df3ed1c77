// This program uses each kind of control flow that a rewrite could break, and prints what it computed.
package main

import (
	"runtime"
	"runtime/debug"
	"sync"
	"unsafe"
)

type wide struct {
	words [19]uint64
	tail  [5]byte
	next  *wide
}

var global wide

//go:noinline
func mix(sum uint64, w wide) uint64 {
	for _, x := range w.words {
		sum = sum*31 + x
	}
	return sum*31 + uint64(w.tail[4])
}

// copies copies and clears values of odd sizes between the stack, the heap and a global.
func copies() (sum uint64) {
	var list *wide
	for i := range 3000 {
		w := global
		w.words[i%19] += uint64(i)
		w.tail[4], w.next = byte(i), list
		if list, global = &w, w; i%700 == 0 {
			global = wide{}
			runtime.GC()
		}
	}
	for ; list != nil; list = list.next {
		sum = mix(sum, *list)
	}
	return sum
}

// deep grows the stack while every frame holds values.
func deep(n int, above *[40]int) int {
	var own [40]int
	own[n%40] = above[(n+1)%40] + n
	if n == 0 {
		return own[0]
	}
	return deep(n-1, &own) + own[n%40]%7
}

// nested is suspended and resumed at every depth of its loops.
func nested(seed int) (sum int) {
outer:
	for i := range 9 {
		for j := i; ; j++ {
			switch (i*j + seed) % 7 {
			case 0:
				runtime.Gosched()
			case 1:
				continue outer
			case 2:
				for k := range j {
					runtime.Gosched()
					sum += k
				}
			}
			if sum = sum*3%1009 + j; j > 11 {
				break
			}
		}
		runtime.Gosched()
	}
	return sum
}

// twoEntries has a loop that is entered in the middle.
func twoEntries(n int) (sum int) {
	if n%2 == 0 {
		goto second
	}
first:
	runtime.Gosched()
	sum += n
second:
	if sum, n = sum*2, n-1; n > 0 {
		goto first
	}
	return sum
}

func recovers(kind int, nothing *wide, short []int) (result int) {
	for i := range 3 {
		defer func() {
			if result += i; recover() != nil {
				result += 100
			}
		}()
	}
	switch result = kind; kind {
	case 0:
		return int(nothing.words[3])
	case 1:
		return short[kind+5]
	case 2:
		return 7 / len(short)
	case 3:
		panic("on purpose")
	}
	return result * 10
}

// element ends in a bounds check's panic, and must run its first deferred call after the second has recovered.
//
//go:noinline
func element(list []int, i int, cleaned *bool) (value int, failed bool) {
	defer func() { *cleaned = true }()
	defer func() { failed = recover() != nil }()
	return list[i], false
}

// farAddress adds more to an address in its frame than an offset can hold.
//
//go:noinline
func farAddress() uintptr {
	var local [4]int
	return (uintptr(unsafe.Pointer(&local)) + 1<<62) >> 40
}

//go:noinline
func lastByte(large [8 << 20]byte) byte { return large[len(large)-1] }

// largeFrame has a frame that is larger than the address of its stack.
//
//go:noinline
func largeFrame() byte {
	large := new([8 << 20]byte)
	large[len(large)-1] = 7
	return lastByte(*large)
}

//go:noinline
func fail(code int) { panic(code) }

// forever does not return, but is suspended and resumed until it panics.
//
//go:noinline
func forever(turns *int) {
	for {
		if runtime.Gosched(); *turns > 20 {
			fail(*turns)
		}
		*turns += deep(50**turns, new([40]int))%3 + 1
	}
}

// outlives calls functions that never return, from a loop, and continues in its deferred call.
func outlives(n int, step func(int) int) (sum int) {
	defer func() {
		runtime.Gosched()
		sum += 1000 * recover().(int)
	}()
	for i := 0; ; i = step(i) {
		switch {
		case i > 6 && n%2 == 0:
			fail(i)
		case i > 9:
			forever(&sum)
		}
		sum += i
	}
}

// shuffles moves pointers around while the collector marks. Without write barriers it would free live values.
func shuffles() (sum uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	holders := make([]*wide, 2000)
	for i := range holders {
		holders[i] = &wide{next: &wide{words: [19]uint64{uint64(i)}}}
	}
	for i := range 6000 {
		a, b := holders[i%len(holders)*7919%len(holders)], holders[i*31%len(holders)]
		a.next, b.next = b.next, a.next
		global.next = new(wide)
	}
	for _, h := range holders {
		sum = mix(sum, *h.next)
	}
	return sum
}

func main() {
	large := make(chan byte)
	go func() { large <- largeFrame() }() // on a stack of its own, so that the others still have to grow
	println("frames", farAddress(), <-large)
	var cleaned bool
	_, failed := element(nil, 1, &cleaned)
	println("element", failed, cleaned)
	println("shuffles", shuffles())
	println("copies", copies())
	println("deep", deep(3000, new([40]int)))
	var all sync.WaitGroup
	sums := make([]int, 8)
	for i := range sums {
		all.Go(func() { sums[i] = nested(i) + twoEntries(i+5) + deep(200*i, new([40]int)) })
	}
	all.Wait()
	for i, sum := range sums {
		println("goroutine", i, sum)
	}
	for n := range 4 {
		println("outlived", outlives(n, func(i int) int { runtime.Gosched(); return i + n + 1 }))
	}
	for kind := range 5 {
		println("recovered", recovers(kind, nil, nil))
	}
}
