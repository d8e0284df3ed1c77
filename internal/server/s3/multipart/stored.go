package multipart

// The files of an upload's draft (docs/format.md §53). Each ends with a description in JSON, its length and its CRC.

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strconv"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/conditional"
)

const (
	uploadFile     = "upload"
	footerSize     = 8
	maxDescription = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// storedUpload is the description in [uploadFile].
type storedUpload struct {
	V           int               `json:"v"`
	Key         string            `json:"key"`
	Actor       string            `json:"actor"`
	Started     time.Time         `json:"started"`
	AbortAt     time.Time         `json:"abortAt,omitzero"`
	Headers     map[string]string `json:"headers,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	Mode        retention.Mode    `json:"mode,omitempty"`
	Until       time.Time         `json:"until,omitzero"`
	Hold        bool              `json:"hold,omitempty"`
	DataSubject string            `json:"dataSubject,omitempty"`
	Reason      string            `json:"reason,omitempty"`
	Claimed     string            `json:"claimedActor,omitempty"`
	Algorithm   sigv4.Algorithm   `json:"algorithm,omitempty"`
	FullObject  bool              `json:"fullObject,omitempty"`
	Match       conditional.Tags  `json:"ifMatch,omitempty"`
	NoneMatch   conditional.Tags  `json:"ifNoneMatch,omitempty"`
	Unmodified  time.Time         `json:"ifUnmodifiedSince,omitzero"`
}

// storedPart is the description that follows the bytes of a part.
type storedPart struct {
	V         int             `json:"v"`
	Number    int             `json:"number"`
	Serial    int64           `json:"serial"`
	Modified  time.Time       `json:"modified"`
	CRC       uint32          `json:"crc32c"`
	MD5       []byte          `json:"md5"`
	Algorithm sigv4.Algorithm `json:"algorithm,omitempty"`
	Checksum  []byte          `json:"checksum,omitempty"`
}

func encodeDescription(description any) []byte {
	text, _ := json.Marshal(description) // it has only strings, numbers and times of this era
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(text, uint32(len(text))), crc32.Checksum(text, castagnoli))
}

var errDescription = errors.New("its description is damaged, or of a later version")

// readDescription reads that of a file, and returns the number of bytes before it.
func readDescription(d *vault.Draft, name string, description any) (size int64, err error) {
	f, err := d.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var footer [footerSize]byte
	if n, _ := f.ReadAt(footer[:], f.Size()-footerSize); n < footerSize {
		return 0, errDescription
	}
	text := make([]byte, min(binary.BigEndian.Uint32(footer[:]), maxDescription))
	size = f.Size() - footerSize - int64(len(text))
	var version struct{ V int }
	if n, _ := f.ReadAt(text, size); n < len(text) || crc32.Checksum(text, castagnoli) != binary.BigEndian.Uint32(footer[4:]) ||
		json.Unmarshal(text, &version) != nil || version.V != 1 {
		return 0, errDescription
	}
	return size, json.Unmarshal(text, description)
}

// save makes an upload durable.
func (u *Upload) save(ctx context.Context) error {
	p, c := &u.Object, &u.Conditions
	return u.draft.Write(ctx, uploadFile, p.Key, bytes.NewReader(encodeDescription(storedUpload{
		V: 1, Key: string(p.Key), Actor: u.Actor, Started: u.Started, AbortAt: u.AbortAt, Headers: p.Meta.Headers, Tags: p.Meta.Tags,
		Mode: p.Lock.Mode, Until: p.Lock.Until, Hold: p.Hold, DataSubject: p.DataSubject, Reason: p.Reason, Claimed: p.ClaimedActor,
		Algorithm: u.Algorithm, FullObject: u.FullObject, Match: c.Match, NoneMatch: c.NoneMatch, Unmodified: c.UnmodifiedSince,
	})))
}

// readUpload reads an upload and its parts. A part that cannot be read is left out, so its client learns that it is missing.
func readUpload(v *vault.Vault, id string, d *vault.Draft) (*Upload, error) {
	var s storedUpload
	if _, err := readDescription(d, uploadFile, &s); err != nil {
		return nil, err
	}
	u := &Upload{
		ID: id, Vault: v.ID(), Actor: s.Actor, Started: s.Started, AbortAt: s.AbortAt, Algorithm: s.Algorithm, FullObject: s.FullObject,
		Object: object.Put{
			Key: []byte(s.Key), Meta: object.Meta{Headers: s.Headers, Tags: s.Tags}, Lock: retention.Lock{Mode: s.Mode, Until: s.Until},
			Hold: s.Hold, DataSubject: s.DataSubject, Reason: s.Reason, ClaimedActor: s.Claimed,
		},
		Conditions: conditional.Conditions{Match: s.Match, NoneMatch: s.NoneMatch, UnmodifiedSince: s.Unmodified},
		draft:      d, parts: map[int]*Part{},
	}
	names, err := d.Files()
	for _, name := range names {
		var stored storedPart
		size, err := readDescription(d, name, &stored)
		if err != nil || name == uploadFile || len(stored.MD5) != md5.Size {
			continue
		}
		if replaced := u.place(stored.part(d, name, size)); replaced != nil {
			replaced.file.discard()
		}
	}
	return u, err
}

func (s *storedPart) part(d *vault.Draft, name string, size int64) *Part {
	return &Part{
		Number: s.Number, Size: size, MD5: [md5.Size]byte(s.MD5), Checksum: sigv4.Checksum{Algorithm: s.Algorithm, Sum: s.Checksum},
		Modified: s.Modified, serial: s.Serial, file: draftPart{d, name, size}, written: measured{size, s.CRC},
	}
}

// Receive stores a part durably, and adds it to an upload that [Uploads.Begin] has begun.
func (s *Uploads) Receive(ctx context.Context, u *Upload, number int, body Source) (*Part, error) {
	var written measured
	var stored storedPart
	description := &lazyReader{text: func() []byte {
		sum, checksum := body.MD5(), body.Checksum()
		s.mu.Lock()
		defer s.mu.Unlock()
		stored = storedPart{1, number, s.nextSerial(), s.now(), written.crc, sum[:], checksum.Algorithm, checksum.Sum}
		return encodeDescription(stored)
	}}
	name := fmt.Sprintf("%05d-%s", number, rand.Text())
	err := u.draft.Write(ctx, name, u.Object.Key, io.MultiReader(io.TeeReader(body, &written), description))
	s.mu.Lock()
	ended, closed := u.parts == nil, s.closed
	s.mu.Unlock()
	if ended || err != nil {
		u.draft.Remove(name)
	}
	switch {
	case closed:
		return nil, base.ErrClosed
	case ended:
		if files, _ := u.draft.Files(); len(files) == 0 {
			_ = u.draft.Discard() // this write has made its folder again
		}
		return nil, ErrNoUpload
	case err != nil:
		return nil, err
	}
	p := stored.part(u.draft, name, written.size)
	return p, s.Add(u, p)
}

// lazyReader reads a text that is known only when the first read comes.
type lazyReader struct {
	text func() []byte
	rest io.Reader
}

func (r *lazyReader) Read(p []byte) (int, error) {
	if r.rest == nil {
		r.rest = bytes.NewReader(r.text())
	}
	return r.rest.Read(p)
}

// draftPart is the file of a part in a draft.
type draftPart struct {
	draft *vault.Draft
	name  string
	size  int64
}

func (p draftPart) open() (io.ReadCloser, error) {
	f, err := p.draft.Open(p.name)
	if errors.Is(err, base.ErrDamaged) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return readCloser{io.NewSectionReader(f, 0, p.size), f}, nil
}

func (p draftPart) discard() { p.draft.Remove(p.name) }

// Load makes the uploads known that a vault's folder has from before. It returns at once if it has done so already. An
// upload that cannot be read stays on the disk for [Idle], in case its data key is only unavailable.
func (s *Uploads) Load(v *vault.Vault) error {
	if loaded, _ := s.loaded.Load(v.ID()); loaded == v {
		return nil
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	if loaded, _ := s.loaded.Load(v.ID()); loaded == v {
		return nil
	}
	ids, err := v.Drafts()
	if err != nil {
		return err
	}
	var found []*Upload
	for _, id := range ids {
		d, err := v.Draft(id)
		began, foreign := strconv.ParseInt(id[:min(serialDigits, len(id))], 16, 64)
		if err != nil || foreign != nil || len(id) < serialDigits+len(rand.Text()) {
			continue
		}
		if u, err := readUpload(v, id, d); err == nil {
			found = append(found, u)
		} else if errors.Is(err, fs.ErrNotExist) || errors.Is(err, retention.ErrErased) || s.now().Sub(time.Unix(0, began)) >= Idle {
			_ = d.Discard() // the next startup tries again
		}
	}
	s.replace(v.ID(), found)
	s.loaded.Store(v.ID(), v)
	return nil
}

// ForgetRemoved ends an upload whose draft the vault has removed, as a replica does when it applies a shred. Its assembly
// could otherwise still complete it.
func (s *Uploads) ForgetRemoved(id string) {
	s.mu.Lock()
	u := s.byID[id]
	inProgress := u != nil && u.parts != nil
	s.mu.Unlock()
	if !inProgress {
		return
	}
	if f, err := u.draft.Open(uploadFile); err == nil {
		_ = f.Close() // it was only read
	} else if errors.Is(err, fs.ErrNotExist) {
		_ = s.Abort(context.Background(), u) // it fails if the upload has ended
	}
}
