package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/testkit/aging"
)

// records is the dimension in which a store ages.
const records = "records"

var dimensions = []string{records, holds, releasedHolds, subjects, streams, tables}

const (
	holds         = string(aging.Holds)
	releasedHolds = string(aging.ReleasedHolds)
	subjects      = string(aging.Subjects)
	streams       = string(aging.Streams)
	tables        = string(aging.Tables)
)

// bench is one run of the command.
type bench struct {
	*settings
	report *report
	work   string // a folder that is removed at the end
	graven string // the program that runs the jobs
	ager   string // the program that ages stores, once it is needed
}

// selected returns the jobs that -only matches, in the order of their ways, so that the server is seldom restarted.
func (b *bench) selected(table []job) (jobs []job) {
	for _, w := range ways {
		for _, j := range table {
			if j.way&w == 0 {
				continue
			}
			if j.way = w; b.only.MatchString(j.String()) {
				jobs = append(jobs, j)
			}
		}
	}
	return jobs
}

func (b *bench) compareDimensions(ctx context.Context) error {
	jobs, chosen := b.selected(officeJobs), strings.Split(b.dimensions, ",")
	if len(jobs) == 0 {
		return fmt.Errorf("-only %q matches no job", b.only)
	}
	if i := slices.IndexFunc(chosen, func(d string) bool { return !slices.Contains(dimensions, d) }); i >= 0 {
		return fmt.Errorf("-dimensions: %q is none of %s", chosen[i], strings.Join(dimensions, ", "))
	}
	for _, dimension := range chosen {
		err := b.withSites(ctx, b.office(dimension, 1), b.office(dimension, b.factor), func(small, large *site) error {
			b.report.heading(fmt.Sprintf("%d times the %s", b.factor, dimension), small, large)
			if err := errors.Join(small.prepareOffice(ctx), large.prepareOffice(ctx)); err != nil {
				return err
			}
			return b.compare(ctx, dimension, jobs, small, large)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// office returns the ager's flags for a store that has a multiple of the smaller amount in one dimension. Every store
// has at least the smaller number of records. In a younger one the write-ahead log is still filling, which looks like growth.
func (b *bench) office(dimension string, times int) string {
	rounds := max(2, b.records/aging.RoundRecords)
	if dimension == records {
		return fmt.Sprintf("-rounds %d", rounds*times)
	}
	return fmt.Sprintf("-rounds %d -add %s -steps %d", rounds, dimension, b.steps*times)
}

// withSites calls do with working copies of two aged stores.
func (b *bench) withSites(ctx context.Context, smaller, larger string, do func(small, large *site) error) (err error) {
	small, err := b.newSite(ctx, smaller)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, small.close()) }()
	large, err := b.newSite(ctx, larger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, large.close()) }()
	return do(small, large)
}

// compare runs each job at both sites in turn, so that other load on the machine affects them alike.
func (b *bench) compare(ctx context.Context, dimension string, jobs []job, small, large *site) error {
	for _, j := range jobs {
		before, errSmall := small.measure(ctx, j)
		after, errLarge := large.measure(ctx, j)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		b.report.row(j, dimension, before, after, errors.Join(errSmall, errLarge))
	}
	return nil
}
