// Package embedded turns the options of package graven into those of the engine, for that package and for package local.
// Its types have the same fields as the public ones, so the compiler refuses a conversion once they differ.
package embedded

import (
	"log/slog"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// Options has the fields of the public type, which documents them.
type Options struct {
	ReadOnly        bool
	LockWait        time.Duration
	PublishEvery    time.Duration
	BatchOps        int
	BatchBytes      int
	Queue           int
	CacheBytes      int64
	Memory          int64
	SnapshotCommits int
	SnapshotEvery   time.Duration
	SnapshotKeep    int
	ScrubPeriod     time.Duration
	ScrubRate       int64
	OpenKey         func(name string, file []byte) (text []byte, err error)
	SealKey         func(text []byte) (file []byte, err error)
	Logger          *slog.Logger
	MasterKey       func(vault record.VaultID) ([32]byte, error)
	Recovering      func(vault string, done, total uint64) error
}

// CreateOptions has the fields of the public type, which documents them.
type CreateOptions struct {
	Vault  string
	Origin string
	Region string
}

// Engine returns the options with the defaults of all that only the engine has.
func (o Options) Engine() base.Options {
	return base.Options{
		ReadOnly: o.ReadOnly, LockWait: o.LockWait, PublishEvery: o.PublishEvery,
		BatchOps: o.BatchOps, BatchBytes: o.BatchBytes, Queue: o.Queue, CacheBytes: o.CacheBytes, Memory: o.Memory,
		SnapshotCommits: o.SnapshotCommits, SnapshotEvery: o.SnapshotEvery, SnapshotKeep: o.SnapshotKeep,
		ScrubPeriod: o.ScrubPeriod, ScrubRate: o.ScrubRate,
		OpenKey: o.OpenKey, SealKey: o.SealKey, MasterKey: o.MasterKey, Logger: o.Logger, Recovering: o.Recovering,
	}
}

// Engine returns the options as the engine takes them.
func (c CreateOptions) Engine() base.CreateOptions {
	return base.CreateOptions{Vault: c.Vault, Origin: c.Origin, Region: c.Region}
}
