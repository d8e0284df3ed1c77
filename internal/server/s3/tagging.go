package s3

import (
	"encoding/xml"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"unicode/utf8"

	"graven/internal/engine/vault"
	"graven/internal/server/s3/object"
)

// S3's limits for the number of tags.
const maxObjectTags, maxBucketTags = 10, 50

type tagXML struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type taggingXML struct {
	XMLName xml.Name `xml:"Tagging"`
	TagSet  struct{ Tag []tagXML }
}

// tags returns the tags by name, if they are within S3's limits.
func (x *taggingXML) tags(most int) (tags map[string]string, err error) {
	for _, t := range x.TagSet.Tag {
		if _, again := tags[t.Key]; again || len(tags) == most || t.Key == "" || !utf8.ValidString(t.Key) || !utf8.ValidString(t.Value) ||
			utf8.RuneCountInString(t.Key) > 128 || utf8.RuneCountInString(t.Value) > 256 {
			return nil, refuse(http.StatusBadRequest, "InvalidTag", "there can be %d tags, with distinct names of 1 to 128 characters and values of up to 256", most)
		}
		if tags == nil {
			tags = map[string]string{}
		}
		tags[t.Key] = t.Value
	}
	return tags, nil
}

// tagsOf reads the header x-amz-tagging.
func tagsOf(h http.Header) (map[string]string, error) {
	pairs, err := url.ParseQuery(h.Get("X-Amz-Tagging"))
	if err != nil {
		return nil, invalidArgument("x-amz-tagging must be a query string: %v", err)
	}
	var x taggingXML
	for name, values := range pairs {
		for _, value := range values {
			x.TagSet.Tag = append(x.TagSet.Tag, tagXML{name, value})
		}
	}
	return x.tags(maxObjectTags)
}

func (q *request) getTagging() error {
	v, err := q.read(q.bucket, q.key, q.query)
	if err != nil {
		return err
	}
	if err := q.show(v, -1); err != nil {
		return err
	}
	var result taggingXML
	for _, name := range slices.Sorted(maps.Keys(v.Tags)) {
		result.TagSet.Tag = append(result.TagSet.Tag, tagXML{name, v.Tags[name]})
	}
	q.w.Header().Set("X-Amz-Version-Id", versionID(v.vault, v.Entry.Seq))
	return q.answer("Tagging", result)
}

func (q *request) putTagging() error {
	var wanted taggingXML
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	tags, err := wanted.tags(maxObjectTags)
	if err != nil {
		return err
	}
	return q.setTags(tags)
}

func (q *request) deleteTagging() error {
	if err := q.skipBody(); err != nil {
		return err
	}
	return q.noContent(q.setTags(nil))
}

// setTags replaces the tags of the version that the request names. The earlier ones stay in the ledger.
func (q *request) setTags(tags map[string]string) error {
	opened, _, err := q.caller.Open(q.bucket, Write, q.key)
	if err != nil {
		return err
	}
	v := version{vault: opened}
	_, err = q.commit(Write, q.key, func(b *object.Bucket, tx *vault.Tx) error {
		e, err := find(b, q.key, q.query)
		if err == nil {
			err = v.describe(b, e)
		}
		if err != nil {
			return err
		}
		subject, err := v.subject()
		if err == nil && v.protection.HasSubject && subject == "" {
			err = invalidRequest("the tags would not be erased with the object, because neither its key nor its metadata names its data subject")
		}
		tx.DataSubject = subject // of the reason
		v.protection.SetTags(tx, tags, subject)
		return err
	})
	if err == nil {
		q.w.Header().Set("X-Amz-Version-Id", versionID(v.vault, v.Entry.Seq))
	}
	return err
}

func (q *request) getBucketTagging() (err error) {
	var result taggingXML
	if result.TagSet.Tag, err = settingOf[tagXML](q, object.TagsSetting); err != nil {
		return err
	}
	if len(result.TagSet.Tag) == 0 {
		return refuse(http.StatusNotFound, "NoSuchTagSet", "The TagSet does not exist")
	}
	return q.answer("Tagging", result)
}

func (q *request) putBucketTagging() error {
	var wanted taggingXML
	err := q.readXML(smallDocument, &wanted)
	if err == nil {
		_, err = wanted.tags(maxBucketTags)
	}
	if err == nil {
		_, err = q.commit(Manage, nil, func(b *object.Bucket, tx *vault.Tx) error {
			return object.SetRules(b, tx, object.TagsSetting, wanted.TagSet.Tag)
		})
	}
	return q.noContent(err)
}

func removeBucketTags(b *object.Bucket, tx *vault.Tx) error {
	return object.SetRules[tagXML](b, tx, object.TagsSetting, nil)
}

func (q *request) deleteBucketTagging() error { return q.deleteSetting(removeBucketTags) }
