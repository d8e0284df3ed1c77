package vault

// A draft is not in the ledger, so no shred covers it. This file finds the drafts of a data subject for the report.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"graven/internal/format/record/retention"
)

// The file that describes an S3 upload (docs/format.md §53).
const (
	uploadFile    = "upload"
	maxUploadFile = 1 << 20
)

// SubjectUpload is an unfinished multipart upload of a data subject.
type SubjectUpload struct {
	ID  string `json:"id"`
	Key string `json:"key"`
}

// SubjectDrafts are those on one machine that concern a data subject.
type SubjectDrafts struct {
	Uploads []SubjectUpload `json:"uploads,omitempty"`
	// Unknown names the drafts that do not say whose they are, or cannot be read.
	Unknown []string `json:"unknown,omitempty"`
	// Unclaimed counts the uploads that get their keys and subjects only with their commits.
	Unclaimed int64 `json:"unclaimed,omitempty"`

	Node string `json:"-"` // empty for this machine
	Err  error  `json:"-"` // why the machine was not searched
}

// DraftPeers are the other replicas of a vault. The log that a cluster shares may implement it.
type DraftPeers interface {
	// DraftsOf returns [Vault.OwnDraftsOf] of each. It waits only briefly.
	DraftsOf(ctx context.Context, pseudonym string) []SubjectDrafts
}

// DraftsOf searches this machine and all other replicas for the drafts of a data subject.
func (v *Vault) DraftsOf(ctx context.Context, pseudonym string) []SubjectDrafts {
	all := []SubjectDrafts{v.OwnDraftsOf(pseudonym)}
	if v.replica.shared == nil {
		return all
	}
	if peers, can := v.replica.shared.Shared.(DraftPeers); can {
		all = append(all, peers.DraftsOf(ctx, pseudonym)...)
	}
	return all
}

// BeginUpload counts an upload among [SubjectDrafts.Unclaimed], until end is first called.
func (v *Vault) BeginUpload() (end func()) {
	v.unclaimed.Add(1)
	return sync.OnceFunc(func() { v.unclaimed.Add(-1) })
}

// OwnDraftsOf searches this machine for the drafts of a data subject.
func (v *Vault) OwnDraftsOf(pseudonym string) (found SubjectDrafts) {
	var names []string
	names, found.Err = v.Drafts()
	found.Unclaimed = v.unclaimed.Load()
	slices.Sort(names)
	for _, name := range names {
		d := &Draft{vault: v, name: name}
		switch u, err := d.upload(); {
		case err == nil && u.pseudonym == pseudonym:
			found.Uploads = append(found.Uploads, SubjectUpload{name, u.Key})
		case err != nil && !errors.Is(err, retention.ErrErased) && !d.isEmpty():
			found.Unknown = append(found.Unknown, name)
		}
	}
	return found
}

func (d *Draft) isEmpty() bool {
	files, err := d.Files()
	return err == nil && len(files) == 0
}

// draftUpload is the description of an S3 upload.
type draftUpload struct {
	V                int
	Key, DataSubject string
	Started          time.Time

	pseudonym string // of its subject, or ""
}

// upload returns the upload that a draft has. The binding that names its subject may be newer than the upload.
func (d *Draft) upload() (u draftUpload, err error) {
	f, err := d.Open(uploadFile)
	if err != nil {
		return u, err
	}
	defer f.Close()
	if err := json.NewDecoder(io.NewSectionReader(f, 0, maxUploadFile)).Decode(&u); err != nil || u.V != 1 {
		return u, fmt.Errorf("%s does not describe an upload of version 1", d.folder())
	}
	facts, err := d.vault.View().Retention()
	if err != nil {
		return u, err
	}
	filed := d.vault.filingOfKey(facts.Classes, []byte(u.Key), u.DataSubject)
	if u.pseudonym = filed.pseudonym; filed.subject != "" {
		u.pseudonym, err = d.vault.ledger.DataKeys.Pseudonym(filed.subject)
	}
	return u, err
}

// Warnings returns a sentence for each upload, and doubts about what could not be examined.
func (s *SubjectDrafts) Warnings() (uploads, doubts []string) {
	const most = 5
	var where string
	if s.Node != "" {
		where = fmt.Sprintf(" on node %q", s.Node)
	}
	for _, u := range s.Uploads {
		uploads = append(uploads, fmt.Sprintf("the unfinished multipart upload %s of the key %q%s is not covered, and may still be completed; "+
			"abort it through S3, or stop the server and delete %s/%[1]s in the vault's folder", u.ID, u.Key, where, draftFolder))
	}
	if n := len(s.Unknown); n > 0 {
		doubts = append(doubts, fmt.Sprintf("%s in the vault's folder%s has drafts (%d) whose data subject is not known, such as %q; they are not erased",
			draftFolder, where, n, s.Unknown[:min(n, most)]))
	}
	if s.Unclaimed > 0 {
		doubts = append(doubts, fmt.Sprintf("unfinished HTTP uploads (%d)%s are not erased, because their data subject is not known before their commit; "+
			"run this again when they have ended, which idle ones do within an hour", s.Unclaimed, where))
	}
	if s.Err != nil {
		doubts = append(doubts, fmt.Sprintf("unfinished uploads%s were not searched for the subject: %v", where, s.Err))
		if s.Node != "" {
			doubts[len(doubts)-1] += "; that node removes them when it applies a shred of the subject's last data key; if the subject has none, repeat this when the node is back"
		}
	}
	return uploads, doubts
}
