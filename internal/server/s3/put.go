package s3

import (
	"cmp"
	"encoding/hex"
	"net/http"
	"slices"
	"unicode/utf8"

	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/conditional"
)

// newObject checks that the caller may write the request's key, and returns what its headers say about the object.
func (q *request) newObject() (v *vault.Vault, actor string, p *object.Put, err error) {
	if v, actor, err = q.caller.Open(q.bucket, Write, q.key); err != nil {
		return nil, "", nil, err
	}
	if !utf8.Valid(q.key) {
		return nil, "", nil, refuse(http.StatusBadRequest, "InvalidURI", "the key %.80q is not UTF-8", q.key)
	}
	p = &object.Put{Key: q.key, Reason: q.reason, ClaimedActor: q.claimedActor}
	if p.DataSubject, err = q.ownHeader(routes.SubjectHeader); err != nil {
		return nil, "", nil, err
	}
	if class, _ := q.ownHeader(routes.ClassHeader); class != "" { // several values name no class either
		return nil, "", nil, invalidArgument("an S3 request cannot name a class; bind the key's prefix to it with graven retention bind")
	}
	if p.Meta.Headers, err = storedHeaders(q.r.Header); err != nil {
		return nil, "", nil, err
	}
	delete(p.Meta.Headers, metaName(routes.ReasonHeader)) // it belongs to this write, and not to a later copy
	delete(p.Meta.Headers, metaName(routes.ClaimedActorHeader))
	if p.Meta.Tags, err = tagsOf(q.r.Header); err != nil {
		return nil, "", nil, err
	}
	p.Lock, p.Hold, err = q.lockHeaders()
	return v, actor, p, err
}

// guard gives a new version the request's preconditions, if it has any. It also tests the version's preconditions now,
// which saves storing a large value in vain.
func (q *request) guard(v *vault.Vault, p *object.Put) (err error) {
	conditions := conditionsOf(q.r.Header, "")
	if err := q.mayCompare(p.Key, conditions); err != nil {
		return err
	}
	if cond := precondition(conditions); cond != nil {
		p.If = cond
	}
	if p.If != nil {
		_, err = object.Open(v).Test(p.Key, p.If)
	}
	return err
}

// mayCompare treats a write's condition on an ETag as a read of the key. An ETag is a hash of the plaintext, so the
// outcome confirms a guess of the value.
func (q *request) mayCompare(key []byte, c conditional.Conditions) error {
	if !slices.ContainsFunc(slices.Concat(c.Match, c.NoneMatch), func(tag string) bool { return tag != "*" }) {
		return nil
	}
	v, _, err := q.caller.Open(q.bucket, Read, key)
	if err != nil {
		return err
	}
	current, err := object.Open(v).Current(key)
	if err != nil {
		return err
	}
	var items reads.Items
	items.Entry(key, current.Seq, false, 0)
	return q.caller.Show(reads.Event{How: q.name, Key: key}, &items)
}

// store commits a new version whose value is staged, and sets the header with its id.
func (q *request) store(p *object.Put) (uint64, error) {
	seq, err := q.commit(Write, p.Key, func(b *object.Bucket, tx *vault.Tx) error {
		put := *p
		if put.Lock.Mode == "" {
			fallback, err := b.Default()
			if err != nil {
				return err
			}
			put.Lock = fallback.Lock(q.now())
		}
		return b.Put(tx, &put)
	})
	if err != nil {
		return 0, err
	}
	q.w.Header().Set("X-Amz-Version-Id", q.versionID(seq))
	if v, _, err := q.caller.Open(q.bucket, Write, p.Key); err == nil {
		q.announceExpiration(v, p.Key, seq)
	}
	return seq, nil
}

// stage reads a value, and puts it and its digests into p. size is -1 if it is unknown. Discard p.Content afterwards.
func (q *request) stage(v *vault.Vault, p *object.Put, from multipart.Source, size int64) (err error) {
	if 0 <= size && size <= smallObject {
		value := make([]byte, size+1) // the extra byte makes the read reach the end, where the digests are verified
		var n int
		if n, err = readFull(from, value); !isEnd(err) {
			return cmp.Or(err, invalidRequest("the body is longer than its declared length"))
		}
		p.Content, err = v.StageBytes(q.r.Context(), value[:n], "")
	} else {
		p.Content, err = stageAhead(q.r.Context(), v, p.Key, from, size)
	}
	if err != nil {
		return err
	}
	sum := from.MD5()
	p.Meta.Size, p.Meta.ETag, p.Meta.Checksum = int64(p.Content.Size()), hex.EncodeToString(sum[:]), storedChecksum(from.Checksum())
	return nil
}

// smallObject is the size up to which a value's buffer is allocated before its bytes arrive.
const smallObject = 64 << 10

func (q *request) putObject() error {
	v, _, p, err := q.newObject()
	if err != nil {
		return err
	}
	if err := q.guard(v, p); err != nil {
		return err
	}
	if q.r.Header["X-Amz-Copy-Source"] != nil {
		return q.copyObject(v, p)
	}
	body := sigv4.BodyOf(q.r)
	return q.putFrom(v, p, body, body.Size())
}

// putFrom stores the request's payload as a new version, and sets the headers that describe it.
func (q *request) putFrom(v *vault.Vault, p *object.Put, payload multipart.Source, size int64) error {
	encrypted, err := q.fileNew(v, p)
	if err != nil {
		return err
	}
	compare := sigv4.BodyOf(q.r).DeferHash() // the value's id is that hash
	if err := q.stage(v, p, payload, size); err != nil {
		return err
	}
	defer p.Content.Discard() // a transaction that is durable keeps it
	if err := compare(p.Content.ID()); err != nil {
		return err
	}
	if _, err := q.store(p); err != nil {
		return err
	}
	setETag(q.w.Header(), p.Meta.ETag)
	setChecksum(q.w.Header(), p.Meta.Checksum)
	setEncryption(q.w.Header(), encrypted)
	return nil
}
