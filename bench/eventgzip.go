package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"
)

const compressStream = "events set " + eventStream + " --compress"

// measureCompressedEvents compares the ingest of a compressed stream with a plain one, and its size and search with a file.
func measureCompressedEvents(ctx context.Context, d *driver) (err error) {
	dir := filepath.Join(d.dir, "gzip")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	plain, err := openGravenEvents(ctx, filepath.Join(dir, "plain"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, plain.Close()) }()
	packed, err := openGravenEvents(ctx, filepath.Join(dir, "packed"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, packed.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit)
	defer cancel()
	if err := packed.setUp(ctx, compressStream); err != nil {
		return err
	}
	n := d.run.Entries
	for i, writers := range []int{1, eventWriters} {
		ratio, err := ingestRatio(ctx, plain, packed, writers, n*uint64(i)/2, n*uint64(i+1)/2)
		if err != nil {
			return err
		}
		d.add(more("compressed: ingest / plain, "+counted(writers, "writer"), "", ratio))
	}
	if err := errors.Join(plain.stop(ctx), packed.stop(ctx)); err != nil {
		return err
	}
	s := &eventStore{gravenEvents: packed, d: d, events: n, user: userOfEvent(0)}
	return s.compareWithFile(ctx, "compressed: ")
}

// ingestRatio writes the events from to to-1 to two servers in turns, and returns the second's rate as a part of the first's.
func ingestRatio(ctx context.Context, first, second *gravenEvents, writers int, from, to uint64) (float64, error) {
	const turn = 100 * eventBatch
	var spent [2]time.Duration
	for ; from < to; from += turn {
		for i, p := range []*gravenEvents{first, second} {
			var writes []eventWrite
			for at := from; at < min(from+turn, to); at += eventBatch {
				writes = append(writes, p.PrepareEvents(at, min(at+eventBatch, to)))
			}
			start := time.Now()
			if err := eachPiece(writers, uint64(len(writes)), 1, func(n, _ uint64) error { return writes[n](ctx) }); err != nil {
				return 0, err
			}
			spent[i] += time.Since(start)
		}
	}
	return spent[0].Seconds() / spent[1].Seconds(), nil
}
