package backup

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// from returns the offset from which a file is sent. An archive gets a log file once more when it is complete, to store it
// as one object.
func (t *sender) from(f *planned) int64 {
	switch {
	case f.fault != nil && f.fault.Omitted:
		return f.Size
	case f.fault != nil && f.tail != nil:
		return f.tail.from
	case f.anew:
		return 0
	}
	if t.held.archive != nil {
		had, _ := t.held.earlier.File(f.Name)
		if now, _ := t.manifest.File(f.Name); had.Grows && !now.Grows {
			return 0
		}
	}
	return t.held.has(f.Name, f.Size, f.Hash)
}

// archiveHead returns nil unless the target is an archive.
func (t *sender) archiveHead() (*backupwire.ArchiveHead, error) {
	if t.held.archive == nil {
		return nil, nil
	}
	m := t.manifest
	h := &backupwire.ArchiveHead{Vault: m.vault.String(), Time: m.time, Checkpoint: string(m.Note), Files: len(m.Files)}
	for i := range t.plan.files {
		h.Sent += t.plan.files[i].Size - t.from(&t.plan.files[i])
	}
	since := uint64(0)
	if t.held.earlier != nil && !t.held.archive.Survey {
		since = t.held.earlier.head.Size
	}
	var err error
	if t.evictedTo, err = t.plan.v.Ledger().Blocks.EvictedTo(); err != nil {
		return nil, err
	}
	if me, err := t.plan.v.Ledger().DataKeys.History(); err == nil { // damage must not stop a backup
		h.Copy, h.CopiedNode = me.Writer, me.CopiedNode
	}
	h.Keeps, h.Survey, err = keepsOf(t.ctx, t.plan.v.View(), m.time, since)
	if t.held.partial != nil && errors.Is(base.WrapDamage(err), base.ErrDamaged) {
		h.Survey, h.Unsurveyed, err = false, err.Error(), nil
	}
	return h, err
}

// archiveFile returns nil unless the target is an archive.
func (t *sender) archiveFile(f *planned) (*backupwire.ArchiveFile, error) {
	if t.held.archive == nil {
		return nil, nil
	}
	listed, _ := t.manifest.File(f.Name)
	a := &backupwire.ArchiveFile{Size: f.Size, SHA256: f.Hash.Hex(), From: t.from(f), Grows: listed.Grows}
	if isStub(f.Name) {
		if f.block.Number != nil {
			a.Was = OpenBlockName(f.block.Class, *f.block.Number)
		}
		return a, nil
	}
	if f.block != nil {
		a.Evicted = t.evictedTo[f.block.ID]
	}
	if _, known := t.held.earlier.File(f.Name); known && !t.held.lacks[f.Name] {
		return a, nil
	}
	var err error
	a.Group, err = t.plan.groupOf(f)
	if t.held.partial != nil && (f.fault != nil || a.From == a.Size) { // without a group, it is kept like the log
		return a, nil
	}
	return a, err
}

// groupOf returns the group of the values in a file, or "" if it holds none of the users'.
func (p *backupPlan) groupOf(f *planned) (string, error) {
	if name, open := strings.CutPrefix(f.Name, "blocks/open/"); open {
		name = strings.TrimSuffix(name, ".blk")
		cut := strings.LastIndexByte(name, '-')
		number, err := strconv.ParseUint(name[cut+1:], 10, 64)
		return numberedGroup(name[:cut], number), err
	}
	if f.block == nil {
		return "", nil
	}
	if f.block.Number != nil {
		return numberedGroup(f.block.Class, *f.block.Number), nil
	}
	st, err := p.v.Ledger().Blocks.StubOf(*f.block)
	if err != nil {
		return "", base.WrapDamage(err)
	}
	return chunkedGroup(f.block.Class, st.Entries[len(st.Entries)-1].ID), nil
}

func numberedGroup(class string, number uint64) string {
	if class == record.ClassLog {
		return ""
	}
	return fmt.Sprintf("%s/%d", class, number)
}

func chunkedGroup(class string, list record.ID) string {
	if class == record.ClassLog {
		return ""
	}
	return class + "/" + list.Hex()
}
