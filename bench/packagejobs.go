package main

import (
	"context"
	"fmt"
	"path/filepath"
)

// measurePackageJobs compares the commands that write and verify an audit package with checking its SHA256SUMS.
func measurePackageJobs(ctx context.Context, d *driver) error {
	s, err := openJobStore(ctx, d)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit)
	defer cancel()
	if _, _, err := s.measure(ctx, "sync", nil, ""); err != nil { // the export would wait for what earlier workloads have written
		return err
	}
	entries := fmt.Sprintf("entries=%d ", d.run.Entries)
	_, written, err := s.run(ctx, invocation{store: s.path, args: []string{"export", "package", "--audit-package"}, want: entries})
	if err != nil {
		return err
	}
	vkey := filepath.Join(s.path, "vaults/main/meta/keys/pub/log.vkey")
	_, verified, err := s.measure(ctx, s.graven, []string{"verify", "package", "--vkey", "@" + vkey}, "")
	if err != nil {
		return err
	}
	s.dir = filepath.Join(s.dir, "package") // last, so that a cold cache cannot improve the ratios
	_, summed, err := s.measure(ctx, "sha256sum", []string{"--quiet", "-c", "SHA256SUMS"}, "")
	if err != nil {
		return err
	}
	const baseline = "sha256sum -c"
	d.add(less(baseline, "s", summed.wall.Seconds()))
	d.add(jobMetrics("write", written, baseline, summed.wall)...)
	d.add(jobMetrics("verify", verified, baseline, summed.wall)...)
	return nil
}
