package s3

import (
	"cmp"
	"encoding/xml"
	"errors"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/s3/object"
)

// region is where every bucket is. A request may be signed for any region.
const region = "us-east-1"

func (q *request) listBuckets() error {
	type bucketXML struct{ Name, CreationDate, BucketRegion string }
	result := struct {
		Owner             *ownerXML
		Buckets           struct{ Bucket []bucketXML }
		ContinuationToken string `xml:",omitempty"`
		Prefix            string `xml:",omitempty"`
	}{Owner: everyone, Prefix: q.query.Get("prefix")}
	limit, err := q.number("max-buckets", 10000)
	if err != nil || limit == 0 {
		return invalidArgument("max-buckets must be a whole number from 1 to 10000")
	}
	vaults, err := q.caller.Buckets()
	if err != nil {
		return err
	}
	slices.SortFunc(vaults, func(a, b *vault.Vault) int { return strings.Compare(a.Name(), b.Name()) })
	for _, v := range vaults {
		if in := q.query.Get("bucket-region"); in != "" && in != region ||
			!strings.HasPrefix(v.Name(), result.Prefix) || v.Name() <= q.query.Get("continuation-token") {
			continue
		}
		if deleted, err := object.Open(v).Deleted(); err != nil {
			return err
		} else if deleted {
			continue
		}
		if list := result.Buckets.Bucket; len(list) == limit {
			result.ContinuationToken = list[limit-1].Name
			break
		}
		genesis, err := v.View().At(0)
		if err != nil {
			return err
		}
		created, err := genesis.Time()
		if err != nil {
			return err
		}
		result.Buckets.Bucket = append(result.Buckets.Bucket, bucketXML{v.Name(), modifiedText(created), region})
	}
	return q.answer("ListAllMyBucketsResult", result)
}

var bucketName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$`)

func (q *request) createBucket() error {
	text, err := q.readBody(smallDocument)
	if err != nil {
		return err
	}
	var configuration struct { // the location has no meaning here
		XMLName xml.Name `xml:"CreateBucketConfiguration"`
		Bucket  *struct{}
		Tags    struct{ Tag []struct{} }
	}
	if len(text) > 0 && xml.Unmarshal(text, &configuration) != nil {
		return malformedXML("the body is not a CreateBucketConfiguration")
	}
	if configuration.Bucket != nil || len(configuration.Tags.Tag) > 0 {
		return notImplemented("directory buckets, or tags in CreateBucket")
	}
	// A vault that exists may have any name, and some clients create their bucket before each upload.
	if _, err := netip.ParseAddr(q.bucket); err == nil || len(q.bucket) < 3 || !bucketName.MatchString(q.bucket) {
		if _, _, err := q.server.Open(q.bucket, Look, nil); err != nil {
			return refuse(http.StatusBadRequest, "InvalidBucketName", "the name of a new bucket must be a DNS name of 3 to 63 characters, in lower case")
		}
	}
	if _, err = q.caller.CreateBucket(q.bucket); errors.Is(err, base.ErrVaultExists) && errors.Is(q.look(), errDeleted) {
		q.caller = q.server
		_, err = q.commit(Manage, nil, func(b *object.Bucket, tx *vault.Tx) error {
			return errors.Join(setLifecycle(b, tx, nil), b.SetDeleted(tx, false))
		})
	}
	if err == nil {
		q.w.Header().Set("Location", "/"+q.bucket)
	}
	return err
}

var (
	errDeleted  = refuse(http.StatusNotFound, "NoSuchBucket", "The specified bucket does not exist")
	errNotEmpty = refuse(http.StatusConflict, "BucketNotEmpty", "the bucket has versions or delete markers; delete each of them by its version id")
)

// deleteBucket hides an empty bucket from S3, and removes its settings and this node's uploads. The ledger stays. So
// do the lifecycle rules, which prune what was deleted, until the bucket is created again.
func (q *request) deleteBucket() error {
	if err := q.skipBody(); err != nil {
		return err
	}
	v, _, err := q.caller.Open(q.bucket, Manage, nil)
	if err != nil {
		return err
	}
	_, err = q.commit(Manage, nil, func(b *object.Bucket, tx *vault.Tx) error {
		if empty, err := b.Empty(); !empty {
			return cmp.Or(err, errNotEmpty)
		}
		if d, err := b.Default(); err != nil {
			return err
		} else if d.Mode != "" {
			object.SetDefault(tx, object.Default{})
		}
		return errors.Join(removeCORS(b, tx), removeBucketTags(b, tx), b.SetDeleted(tx, true))
	})
	if err == nil {
		for _, u := range q.uploads.List(v.ID(), "") {
			_ = q.uploads.Abort(q.r.Context(), u) // it has ended already, or will expire
		}
	}
	return q.noContent(err)
}

// existing is a caller to which a deleted bucket does not exist.
type existing struct {
	Caller
	handler *Handler
	checked map[string]*vault.Vault // by bucket
}

func (c *existing) Open(bucket string, a Action, prefix []byte) (*vault.Vault, string, error) {
	v, actor, err := c.Caller.Open(bucket, a, prefix)
	if err != nil || v == c.checked[bucket] {
		return v, actor, err
	}
	if deleted, err := object.Open(v).Deleted(); deleted || err != nil {
		return nil, "", cmp.Or(err, errDeleted)
	}
	if c.checked == nil {
		c.checked = map[string]*vault.Vault{}
	}
	c.checked[bucket] = v
	_ = c.handler.uploads.Load(v) // so that abandoned ones expire; a request for an upload reports the error
	return v, actor, nil
}

// look returns an error unless the bucket exists, and the caller has a grant in it.
func (q *request) look() error {
	_, _, err := q.caller.Open(q.bucket, Look, nil)
	return err
}

func (q *request) headBucket() error {
	q.w.Header().Set("X-Amz-Bucket-Region", region)
	return q.look()
}

func (q *request) getLocation() error {
	if err := q.look(); err != nil {
		return err
	}
	return q.answer("LocationConstraint", "") // an empty one means us-east-1
}

func (q *request) getVersioning() error {
	if err := q.look(); err != nil {
		return err
	}
	return q.answer("VersioningConfiguration", struct {
		Status string
	}{"Enabled"})
}

func (q *request) putVersioning() error {
	if err := q.look(); err != nil {
		return err
	}
	var wanted struct {
		XMLName           xml.Name `xml:"VersioningConfiguration"`
		Status, MfaDelete string
	}
	switch err := q.readXML(smallDocument, &wanted); {
	case err != nil:
		return err
	case wanted.MfaDelete == "Enabled":
		return notImplemented("MFA delete")
	case wanted.Status == "Suspended":
		return refuse(http.StatusConflict, "InvalidBucketState", "a vault keeps every version, so versioning cannot be suspended")
	case wanted.Status != "Enabled":
		return malformedXML("Status must be Enabled or Suspended, but is %.40q", wanted.Status)
	}
	return nil
}
