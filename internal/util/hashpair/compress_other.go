//go:build !amd64 || purego

package hashpair

const accelerated, wide = false, false

func compress(_, _ *[8]uint32, _, _ *byte, _ int) { panic("hashpair: not accelerated") }

func sumLanes(*[lanes][32]byte, *[lanes]padded, *[lanes]uint32) { panic("hashpair: not wide") }
