package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	s3Clients     = 64
	s3SmallSize   = 4 << 10
	s3LargeSize   = 256 << 20
	s3PartSize    = 8 << 20 // the default of the AWS CLI and boto3
	s3PartsAtOnce = 10      // likewise
	s3Ranges      = 500
)

// s3SmallPuts measures puts of small objects under new keys. No two objects are equal, because
// Graven would store those once.
func s3SmallPuts(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *s3Peer) ([]metric, error) {
		put := func(_ int, e Entry) error {
			body := make([]byte, s3SmallSize)
			_, _ = rand.NewChaCha8([keySize]byte(e.Key)).Read(body)
			_, err := p.call(ctx, http.MethodPut, fmt.Sprintf("/%x", e.Key), body, io.Discard)
			return err
		}
		from := &supply{of: burstKeys}
		syscall.Sync() // so that this peer does not pay for what another left in the page cache
		b, err := warmed(ctx, t, p, s3Clients, from, put)
		if err != nil {
			return nil, err
		}
		return b.figures(t.Work, fmt.Sprintf("puts of 4 KiB by %d clients", s3Clients)), nil
	})
}

// s3LargeObjects measures one client that puts a large object, uploads another in parts, and gets
// that back, also from a server that has not seen it yet. With a small -n the objects have only 4 KiB for each entry.
func s3LargeObjects(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *s3Peer) (metrics []metric, err error) {
		body := make([]byte, min(s3LargeSize, t.N*s3SmallSize))
		name := fmt.Sprintf("%.4g MiB", float64(len(body))/(1<<20))
		rateSince := func(start time.Time) float64 { return float64(len(body)) / 1e6 / time.Since(start).Seconds() }
		random := rand.NewChaCha8([32]byte{})
		var rates []float64
		for _, way := range []struct {
			name  string
			write func() error
		}{
			{"put of " + name, func() error {
				_, err := p.call(ctx, http.MethodPut, "/single", body, io.Discard)
				return err
			}},
			{"upload of " + name + " in parts", func() error { return p.uploadInParts(ctx, "/parts", body) }},
		} {
			_, _ = random.Read(body)
			syscall.Sync()
			start := time.Now()
			if err := way.write(); err != nil {
				return nil, err
			}
			rate := rateSince(start)
			metrics, rates = append(metrics, more(way.name, "MB/s", rate)), append(rates, rate)
			syscall.Sync()
			metrics = append(metrics, more(way.name+", then sync(2)", "MB/s", rateSince(start)))
		}
		metrics = append(metrics, more("upload in parts / put", "", rates[1]/rates[0]))
		reads, err := p.readLarge(ctx, body, name)
		if err != nil {
			return nil, err
		}
		peak, err := peakMemoryIn(fmt.Sprintf("/proc/%d/status", p.processes[0].cmd.Process.Pid))
		if err = cmp.Or(err, p.restart(ctx)); err != nil {
			return nil, err
		}
		again, err := p.readLarge(ctx, body, name+" after a restart")
		return slices.Concat(metrics, reads, again[:min(1, len(again))], []metric{less("peak memory of the server, "+name, "MB", peak)}), err
	})
}

// readLarge measures a get of the object that was uploaded in parts, and then gets of random ranges of it.
func (p *s3Peer) readLarge(ctx context.Context, body []byte, name string) ([]metric, error) {
	get := func(want []byte, header ...string) error {
		expected := &expectedBytes{want}
		_, err := p.call(ctx, http.MethodGet, "/parts", nil, expected, header...)
		if err == nil && len(expected.rest) > 0 {
			err = fmt.Errorf("the last %d bytes of the answer are missing", len(expected.rest))
		}
		return err
	}
	start := time.Now()
	if err := get(body); err != nil {
		return nil, err
	}
	whole := more("get of "+name, "MB/s", float64(len(body))/1e6/time.Since(start).Seconds())
	random, start := rand.New(rand.NewPCG(1, 2)), time.Now()
	for range s3Ranges {
		at := random.IntN(len(body) - s3SmallSize + 1)
		if err := get(body[at:at+s3SmallSize], "Range", fmt.Sprintf("bytes=%d-%d", at, at+s3SmallSize-1)); err != nil {
			return nil, err
		}
	}
	return []metric{whole, more("ranges of 4 KiB in "+name, "/s", s3Ranges/time.Since(start).Seconds())}, nil
}

// expectedBytes is a writer that accepts only these bytes.
type expectedBytes struct{ rest []byte }

func (e *expectedBytes) Write(b []byte) (int, error) {
	var equal bool
	if e.rest, equal = bytes.CutPrefix(e.rest, b); !equal {
		return 0, errors.New("the server returned other bytes than it was given")
	}
	return len(b), nil
}

// uploadInParts makes a multipart upload.
func (p *s3Peer) uploadInParts(ctx context.Context, key string, body []byte) error {
	var reply bytes.Buffer
	if _, err := p.call(ctx, http.MethodPost, key+"?uploads=", nil, &reply); err != nil {
		return err
	}
	var started struct {
		ID string `xml:"UploadId"`
	}
	if err := xml.Unmarshal(reply.Bytes(), &started); err != nil {
		return err
	}
	upload := key + "?uploadId=" + url.QueryEscape(started.ID)
	parts := make([]string, (len(body)+s3PartSize-1)/s3PartSize)
	if err := eachPiece(s3PartsAtOnce, uint64(len(body)), s3PartSize, func(from, to uint64) error {
		i := from / s3PartSize
		header, err := p.call(ctx, http.MethodPut, fmt.Sprint(upload, "&partNumber=", i+1), body[from:to], io.Discard)
		parts[i] = fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, header.Get("ETag"))
		return err
	}); err != nil {
		return err
	}
	list := "<CompleteMultipartUpload>" + strings.Join(parts, "") + "</CompleteMultipartUpload>"
	reply.Reset()
	if _, err := p.call(ctx, http.MethodPost, upload, []byte(list), &reply); err != nil {
		return err
	}
	if strings.Contains(reply.String(), "<Error>") { // a completion can fail after status 200
		return fmt.Errorf("completing the upload: %s", &reply)
	}
	return nil
}
