package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"graven/internal/testkit/aging"
	"graven/internal/testkit/proctest"
)

// past describes an aged store.
type past struct {
	aging.Probes
	Records uint64
	Files   int
	Bytes   int64
	CPU     time.Duration // of the ager
	Peak    int64         // its memory
}

const pastFile = "past.json"

// aged returns the folder that the ager has filled with these flags. A folder of an earlier run is used again.
func (b *bench) aged(ctx context.Context, flags string) (dir string, p past, err error) {
	name := cmp.Or(b.agedBy, "tree") + strings.NewReplacer(" -", "-", " ", "-").Replace(flags)
	dir = filepath.Join(cmp.Or(b.dir, b.work), name)
	text, err := os.ReadFile(filepath.Join(dir, pastFile))
	if errors.Is(err, fs.ErrNotExist) {
		p, err = b.age(ctx, dir, flags)
		return dir, p, err
	} else if err != nil {
		return "", p, err
	}
	log.Printf("using %s again; remove it if the code that writes stores has changed", dir)
	return dir, p, json.Unmarshal(text, &p)
}

// age writes the pastFile last, so that an interrupted run leaves no folder that seems complete.
func (b *bench) age(ctx context.Context, dir, flags string) (p past, err error) {
	if b.ager == "" {
		if b.ager, err = proctest.BuildTool(b.work, b.agedBy, "internal/testkit/aging", "age"); err != nil {
			return p, err
		}
	}
	log.Printf("ageing a store with %s", flags)
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return p, err
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, b.ager, strings.Fields(flags)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{}, &out, os.Stderr
	used, err := runMeasured(cmd)
	if err != nil {
		return p, fmt.Errorf("age %s: %w", flags, err)
	}
	p.CPU, p.Peak = used.cpu, used.peak
	if p.Files, p.Bytes, err = countFiles(filepath.Join(dir, "store")); err != nil {
		return p, err
	}
	if err := json.Unmarshal(out.Bytes(), &p); err != nil {
		return p, err
	}
	text, err := json.Marshal(p)
	if err != nil {
		return p, err
	}
	return p, os.WriteFile(filepath.Join(dir, pastFile), text, 0o600)
}

func countFiles(dir string) (files int, bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			files++
			bytes += info.Size()
		}
		return err
	})
	return files, bytes, err
}
