package recovery

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/wire/ledgerpb"
)

// Message returns the point for a server's status, or nil for nil.
func (p *Point) Message() *ledgerpb.RecoveryPoint {
	if p == nil {
		return nil
	}
	m := &ledgerpb.RecoveryPoint{
		Size: p.Size, Behind: p.Behind, AgeSeconds: p.AgeSeconds, HeldBack: p.HeldBack, Archive: p.Archive, KeyBackup: p.KeyBackup, EverySeconds: p.EverySeconds,
	}
	if !p.Time.IsZero() {
		m.Time = timestamppb.New(p.Time)
	}
	return m
}

// FromMessage undoes [Point.Message].
func FromMessage(m *ledgerpb.RecoveryPoint) *Point {
	if m == nil {
		return nil
	}
	n := Note{Size: m.Size, Archive: m.Archive, KeyBackup: m.KeyBackup, HeldBack: m.HeldBack, EverySeconds: m.EverySeconds}
	p := &Point{Note: n, Behind: m.Behind, AgeSeconds: m.AgeSeconds}
	if m.Time != nil {
		p.Time = m.Time.AsTime()
	}
	return p
}
