// Command age makes the folder "store" in the working directory, with a life that ends now. It prints the number of records,
// and the probes of an office, as JSON.
//
//	age -rounds 250                          an office
//	age -rounds 20 -add holds -steps 300     an office with many holds
//	age -days 2555                           seven quiet years
//
// With -days it also makes the folder "backup". On the seventh day it saves the log's key in week.vkey, a proof of the first
// document in week.proof, and an audit package in the folder week. The probes Begin and End enclose that week.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"os"
	"time"

	"graven/internal/engine/prove"
	"graven/internal/local"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/testkit/aging"
)

const week = 7 // days

type life struct {
	rounds, steps, days int
	add                 string
}

func main() {
	var l life
	flag.IntVar(&l.rounds, "rounds", 0, "rounds of five minutes in an office")
	flag.StringVar(&l.add, "add", "", "after the rounds, add holds, released-holds, subjects, streams or tables")
	flag.IntVar(&l.steps, "steps", 0, "how many to add")
	flag.IntVar(&l.days, "days", 0, "days of a quiet vault")
	flag.Parse()
	if (l.rounds > 0) == (l.days > 0) || flag.NArg() > 0 {
		log.Fatal("give either -rounds or -days, and no arguments")
	}
	if err := l.run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func (l life) run(ctx context.Context) error {
	host, err := local.Host("store")
	if err != nil {
		return err
	}
	defer host.Close()
	length := time.Duration(l.rounds)*aging.Round + time.Duration(l.steps)*time.Second + time.Duration(l.days)*aging.Day
	s, err := aging.Create(ctx, host.Disk, time.Now().Add(-length))
	if err != nil {
		return err
	}
	var result struct {
		aging.Probes
		Records uint64
	}
	if l.days > 0 {
		result.Begin, result.End = s.Now(), s.Now().Add(week*aging.Day)
		err = l.years(ctx, s)
	} else if result.Probes, err = s.Office(l.rounds); err == nil {
		err = s.Add(aging.Dimension(l.add), l.steps)
	}
	result.Records = s.Main.View().Size()
	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func (l life) years(ctx context.Context, s *aging.Store) error {
	backup, err := local.Host("backup")
	if err != nil {
		return err
	}
	defer backup.Close()
	return s.Years(l.days, backup.Disk, func(day int) error {
		if day%90 == 0 {
			log.Printf("day %d of %d: %d records", day, l.days, s.Main.View().Size())
		}
		if day != min(week, l.days) {
			return nil
		}
		return saveEvidence(ctx, s)
	})
}

func saveEvidence(ctx context.Context, s *aging.Store) error {
	proof, err := prove.Key(s.Main.View(), []byte("docs/client-0/0"))
	if err != nil {
		return err
	}
	folder, err := export.CreateFolder("week")
	if err != nil {
		return err
	}
	selection := pack.Selection{Prefix: []byte("docs/")}
	if _, err := export.Write(ctx, s.Main, selection, folder, export.Options{Now: s.Now()}); err != nil {
		return err
	}
	return errors.Join(folder.Commit(), os.WriteFile("week.proof", proof, 0o600), os.WriteFile("week.vkey", []byte(s.Main.VKeys()[0]+"\n"), 0o600))
}
