package s3

import (
	"encoding/xml"
	"net/http"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/routes"
	"graven/internal/server/s3/object"
	"graven/internal/wire/conditional"
)

// maxBatch is the most objects that one request can delete.
const maxBatch = 1000

// target is an object or a version to delete.
type target struct {
	Key                    string
	VersionID              *string `xml:"VersionId"`
	ETag                   string
	LastModifiedTime, Size string

	conditions conditional.Conditions
	bypass     bool
	marker     bool  // a delete marker was added or deleted
	err        error // why it was not deleted
}

// plan adds the target to a deletion.
func (t *target) plan(v *vault.Vault, d *object.Deletion) error {
	if t.VersionID == nil {
		t.marker = true
		return d.Mark([]byte(t.Key), precondition(t.conditions))
	}
	seq, err := parseVersion(v, *t.VersionID)
	if err != nil {
		return err
	}
	e, err := d.Hide([]byte(t.Key), seq, precondition(t.conditions), t.bypass)
	t.marker = e.Seq != 0 && !e.Live
	return err
}

// admit checks a target and the caller's right to delete it.
func (q *request) admit(t *target) (err error) {
	switch {
	case t.Key == "":
		return invalidArgument("a key must not be empty")
	case len(t.Key) > record.MaxKey:
		return errKeyTooLong
	case t.LastModifiedTime != "" || t.Size != "":
		return notImplemented("conditions on the time or the size of an object")
	}
	if _, _, err = q.caller.Open(q.bucket, Write, []byte(t.Key)); err == nil && t.VersionID != nil {
		t.bypass, err = q.bypasses([]byte(t.Key))
	}
	if err != nil {
		return err
	}
	return q.mayCompare([]byte(t.Key), t.conditions)
}

// deleteAll deletes in one transaction those targets that can be deleted, and notes the errors of the others.
func (q *request) deleteAll(targets []*target) (seq uint64, err error) {
	var admitted []*target
	for _, t := range targets {
		if t.err = q.admit(t); t.err == nil {
			admitted = append(admitted, t)
		}
	}
	if len(admitted) == 0 {
		return 0, nil
	}
	subject, err := q.ownHeader(routes.SubjectHeader)
	if err != nil {
		return 0, err
	}
	seq, err = q.commit(Write, []byte(admitted[0].Key), func(b *object.Bucket, tx *vault.Tx) error {
		tx.DataSubject = subject // of the reason
		d := b.Deletion(tx)
		for _, t := range admitted {
			t.err = t.plan(b.Vault(), d)
		}
		return d.Finish()
	})
	if err == nil {
		q.writeStandIns(admitted)
	}
	return seq, err
}

// version returns the id of the version that was deleted, or of the delete marker that record seq added.
func (t *target) version(q *request, seq uint64) string {
	if t.VersionID != nil {
		return *t.VersionID
	}
	return q.versionID(seq)
}

func (q *request) deleteObject() error {
	if err := q.skipBody(); err != nil {
		return err
	}
	t := &target{Key: string(q.key), conditions: conditionsOf(q.r.Header, "")}
	if q.query.Has("versionId") {
		t.VersionID = new(q.query.Get("versionId"))
	}
	seq, err := q.deleteAll([]*target{t})
	if err != nil {
		return err
	}
	if t.err != nil {
		return t.err
	}
	if t.marker {
		q.w.Header().Set("X-Amz-Delete-Marker", "true")
	}
	q.w.Header().Set("X-Amz-Version-Id", t.version(q, seq))
	q.w.WriteHeader(http.StatusNoContent)
	return nil
}

// outcomeXML is an element Deleted or Error.
type outcomeXML struct {
	Key           keyText
	VersionID     *string `xml:"VersionId"`
	DeleteMarker  bool    `xml:",omitempty"`
	MarkerID      string  `xml:"DeleteMarkerVersionId,omitempty"`
	Code, Message string  `xml:",omitempty"`
}

// targetsMemory is what the conditions and the outcomes of targets take, beyond the length of their document.
func targetsMemory(targets []*target) (n int) {
	const tagMemory = 48
	for _, t := range targets {
		n += tagMemory*strings.Count(t.ETag, ",") + echoMemory(t.Key)
		if t.VersionID != nil {
			n += echoMemory(*t.VersionID)
		}
	}
	return n
}

func (q *request) deleteObjects() error {
	if err := q.look(); err != nil {
		return err
	}
	var batch struct {
		XMLName xml.Name `xml:"Delete"`
		Quiet   bool
		Object  []*target
	}
	if err := q.readXML(largeDocument, &batch); err != nil {
		return err
	}
	if n := len(batch.Object); n == 0 || n > maxBatch {
		return malformedXML("the request must name 1 to %d objects, but names %d", maxBatch, n)
	}
	if err := q.reserveIfLarge(targetsMemory(batch.Object)); err != nil {
		return err
	}
	for _, t := range batch.Object {
		t.conditions.Match = entityTags(t.ETag)
		if t.VersionID != nil && *t.VersionID == "" {
			t.VersionID = nil
		}
	}
	seq, err := q.deleteAll(batch.Object)
	if err != nil {
		return err
	}
	result := struct {
		Deleted, Error []outcomeXML
	}{}
	for _, t := range batch.Object {
		outcome := outcomeXML{Key: keyText(t.Key), VersionID: t.VersionID}
		if t.err != nil {
			_, outcome.Code = classify(t.err)
			outcome.Message = t.err.Error()
			result.Error = append(result.Error, outcome)
			continue
		}
		if t.marker {
			outcome.DeleteMarker, outcome.MarkerID = true, t.version(q, seq)
		}
		if !batch.Quiet {
			result.Deleted = append(result.Deleted, outcome)
		}
	}
	return q.answer("DeleteResult", result)
}
