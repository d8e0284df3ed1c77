package s3

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/object"
)

// Options are the settings of a [Handler]. The zero value is useful.
type Options struct {
	// Now returns the time. The default is [time.Now].
	Now func() time.Time
	// IDSuffix ends the id of each multipart upload, so that the nodes of a cluster can tell which of them has it.
	IDSuffix string
	// OtherUploads, if it is set, returns [Handler.Uploads] of the other nodes, and warnings for the client.
	OtherUploads func(ctx context.Context, vault record.VaultID, prefix string) (list []Upload, warnings []string)
	// Domains are host names under which a request may name its bucket, as in BUCKET.DOMAIN.
	Domains []string
	// Disposes says that disposals run on a schedule. Otherwise a lifecycle rule that expires objects is refused.
	Disposes bool
	// NoRedirects ignores the redirect that a form asks for, because a gateway would refuse it.
	NoRedirects bool
}

// Handler answers S3 requests. It is safe for concurrent use.
type Handler struct {
	opts    Options
	now     func() time.Time
	uploads *multipart.Uploads
}

// New returns a handler. Close it when the server stops.
func New(o Options) *Handler {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Handler{opts: o, now: o.Now, uploads: multipart.New(o.Now)}
}

// Close stops the work on multipart uploads. The next handler of their vaults continues them.
func (h *Handler) Close() { h.uploads.Close() }

// request is one request while it is being answered.
type request struct {
	*Handler
	w                    http.ResponseWriter
	r                    *http.Request
	caller               Caller
	server               Caller // the same, but it also opens deleted buckets
	name                 string // of the operation
	bucket               string
	key                  []byte
	query                url.Values
	reason, claimedActor string // for the transaction that it commits
	began                bool   // the status 200 and the start of a document were sent
}

// route is one operation.
type route struct {
	name, method string
	selector     string // the parameter that selects the operation; empty for the method's default
	params       string // the other parameters that it understands
	serve        func(*request) error
}

const (
	listParams = "prefix delimiter encoding-type "
	getParams  = "versionId partNumber response-content-type response-content-language response-expires " +
		"response-cache-control response-content-disposition response-content-encoding"
)

// apiVersion is the only version of the S3 API. Apache Libcloud names it in every query.
const apiVersion = "2006-03-01"

// The first route that matches is taken.
var (
	serviceRoutes = []route{
		{"ListBuckets", "GET", "", "prefix max-buckets continuation-token bucket-region", (*request).listBuckets},
	}
	bucketRoutes = []route{
		{"ListObjectsV2", "GET", "list-type", listParams + "max-keys continuation-token start-after fetch-owner", (*request).listObjectsV2},
		{"ListObjectVersions", "GET", "versions", listParams + "max-keys key-marker version-id-marker", (*request).listVersions},
		{"ListMultipartUploads", "GET", "uploads", listParams + "max-uploads key-marker upload-id-marker", (*request).listUploads},
		{"GetBucketLocation", "GET", "location", "", (*request).getLocation},
		{"GetBucketVersioning", "GET", "versioning", "", (*request).getVersioning},
		{"GetObjectLockConfiguration", "GET", "object-lock", "", (*request).getLockConfiguration},
		{"GetBucketLifecycleConfiguration", "GET", "lifecycle", "", (*request).getLifecycle},
		{"GetBucketCors", "GET", "cors", "", (*request).getCORS},
		{"GetBucketEncryption", "GET", "encryption", "", (*request).getEncryption},
		{"GetBucketAcl", "GET", "acl", "", constant("AccessControlPolicy", privateACL)},
		{"GetBucketLogging", "GET", "logging", "", constant("BucketLoggingStatus", "")},
		{"GetBucketNotificationConfiguration", "GET", "notification", "", constant("NotificationConfiguration", "")},
		{"GetBucketAccelerateConfiguration", "GET", "accelerate", "", constant("AccelerateConfiguration", "")},
		{"GetBucketRequestPayment", "GET", "requestPayment", "", constant("RequestPaymentConfiguration", struct{ Payer string }{"BucketOwner"})},
		{"GetBucketPolicy", "GET", "policy", "", absent("NoSuchBucketPolicy")},
		{"GetBucketTagging", "GET", "tagging", "", (*request).getBucketTagging},
		{"GetBucketReplication", "GET", "replication", "", absent("ReplicationConfigurationNotFoundError")},
		{"GetBucketWebsite", "GET", "website", "", absent("NoSuchWebsiteConfiguration")},
		{"GetPublicAccessBlock", "GET", "publicAccessBlock", "", absent("NoSuchPublicAccessBlockConfiguration")},
		{"GetBucketOwnershipControls", "GET", "ownershipControls", "", absent("OwnershipControlsNotFoundError")},
		{"ListObjects", "GET", "", listParams + "max-keys marker", (*request).listObjects},
		{"HeadBucket", "HEAD", "", "", (*request).headBucket},
		{"PutBucketVersioning", "PUT", "versioning", "", (*request).putVersioning},
		{"PutObjectLockConfiguration", "PUT", "object-lock", "", (*request).putLockConfiguration},
		{"PutBucketLifecycleConfiguration", "PUT", "lifecycle", "", (*request).putLifecycle},
		{"PutBucketCors", "PUT", "cors", "", (*request).putCORS},
		{"PutBucketTagging", "PUT", "tagging", "", (*request).putBucketTagging},
		{"PutBucketEncryption", "PUT", "encryption", "", (*request).putEncryption},
		{"PutBucketAcl", "PUT", "acl", "", (*request).putACL},
		{"CreateBucket", "PUT", "", "", (*request).createBucket},
		{"DeleteObjects", "POST", "delete", "", (*request).deleteObjects},
		{"PostObject", "POST", "", "", (*request).postObject},
		{"DeleteBucketLifecycle", "DELETE", "lifecycle", "", (*request).deleteLifecycle},
		{"DeleteBucketCors", "DELETE", "cors", "", (*request).deleteCORS},
		{"DeleteBucketPolicy", "DELETE", "policy", "", (*request).deleteAbsent},
		{"DeleteBucketTagging", "DELETE", "tagging", "", (*request).deleteBucketTagging},
		{"DeleteBucket", "DELETE", "", "", (*request).deleteBucket},
	}
	objectRoutes = []route{
		{"UploadPart", "PUT", "uploadId", "partNumber", (*request).uploadPart},
		{"PutObjectRetention", "PUT", "retention", "versionId", (*request).putRetention},
		{"PutObjectLegalHold", "PUT", "legal-hold", "versionId", (*request).putLegalHold},
		{"PutObjectTagging", "PUT", "tagging", "versionId", (*request).putTagging},
		{"PutObjectAcl", "PUT", "acl", "versionId", (*request).putACL},
		{"PutObject", "PUT", "", "", (*request).putObject},
		{"ListParts", "GET", "uploadId", "max-parts part-number-marker", (*request).listParts},
		{"GetObjectRetention", "GET", "retention", "versionId", (*request).getRetention},
		{"GetObjectLegalHold", "GET", "legal-hold", "versionId", (*request).getLegalHold},
		{"GetObjectTagging", "GET", "tagging", "versionId", (*request).getTagging},
		{"GetObjectAttributes", "GET", "attributes", "versionId", (*request).getAttributes},
		{"GetObjectAcl", "GET", "acl", "versionId", (*request).getObjectACL},
		{"GetObject", "GET", "", getParams, (*request).getObject},
		{"HeadObject", "HEAD", "", getParams, (*request).getObject},
		{"CreateMultipartUpload", "POST", "uploads", "", (*request).createUpload},
		{"CompleteMultipartUpload", "POST", "uploadId", "", (*request).completeUpload},
		{"AbortMultipartUpload", "DELETE", "uploadId", "", (*request).abortUpload},
		{"DeleteObjectTagging", "DELETE", "tagging", "versionId", (*request).deleteTagging},
		{"DeleteObject", "DELETE", "", "versionId", (*request).deleteObject},
	}
)

// Locate returns the bucket and the key that a request names, in its path or under one of [Options.Domains].
func (h *Handler) Locate(r *http.Request) (bucket, key string) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	host, domain := strings.ToLower(strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")), ""
	for _, d := range h.opts.Domains { // the longest decides, so that one may be below another
		if d = strings.ToLower(d); len(d) > len(domain) && (host == d || strings.HasSuffix(host, "."+d)) {
			domain = d
		}
	}
	if domain != "" && host != domain {
		return strings.TrimSuffix(host, "."+domain), path
	}
	bucket, key, _ = strings.Cut(path, "/")
	return bucket, key
}

// Serve answers one request of an authenticated caller.
func (h *Handler) Serve(w http.ResponseWriter, r *http.Request, c Caller) {
	q := &request{Handler: h, w: w, r: r, caller: &existing{Caller: c, handler: h}, server: c}
	switch err := q.dispatch(); {
	case err == nil:
	case q.began:
		_, document := errorDocument(w, r, err)
		_, _ = w.Write(document)
	default:
		WriteError(w, r, err)
	}
}

func (q *request) dispatch() (err error) {
	if q.query, err = url.ParseQuery(q.r.URL.RawQuery); err != nil {
		return invalidArgument("the query is malformed: %v", err)
	}
	bucket, key := q.Locate(q.r)
	q.bucket, q.key = bucket, []byte(key)
	routes := objectRoutes
	switch {
	case bucket == "" && key == "":
		routes = serviceRoutes
	case base.CheckName(bucket) != nil:
		return refuse(http.StatusBadRequest, "InvalidBucketName", "%.70q is not the name of a bucket; name the bucket in the path, or see graven serve --s3-domain", bucket)
	case key == "":
		routes = bucketRoutes
	case len(key) > record.MaxKey:
		return errKeyTooLong
	}
	i := slices.IndexFunc(routes, func(o route) bool {
		return o.method == q.r.Method && (o.selector == "" || q.query.Has(o.selector))
	})
	if i < 0 {
		return notImplemented("this %.10s request", q.r.Method)
	}
	o := &routes[i]
	if err := q.checkParameters(o); err != nil {
		return err
	}
	if err := checkHeaders(q.r.Header); err != nil {
		return err
	}
	if err := q.readAuthorship(); err != nil {
		return err
	}
	q.name = o.name
	return o.serve(q)
}

// may reports whether the caller may do something to the request's key. An error is not a refusal.
func (q *request) may(a Action, key []byte) (bool, error) {
	_, _, err := q.caller.Open(q.bucket, a, key)
	if errors.Is(err, base.ErrDenied) {
		return false, nil
	}
	return err == nil, err
}

// maxRaces is how often a write is planned again because another one came first.
const maxRaces = 100

// commit lets plan fill a transaction, and commits it. It checks the caller's access again, because a grant may have
// ended while the body arrived. It returns the record, or 0 if plan added nothing.
func (q *request) commit(a Action, prefix []byte, plan func(*object.Bucket, *vault.Tx) error) (uint64, error) {
	for race := range maxRaces {
		v, actor, err := q.caller.Open(q.bucket, a, prefix)
		if err != nil {
			return 0, err
		}
		tx := &vault.Tx{Actor: actor, Reason: q.reason, ClaimedActor: q.claimedActor}
		if err := plan(object.Open(v), tx); err != nil || tx.Len() == 0 {
			return 0, err
		}
		receipt, err := q.caller.Commit(v, tx)
		if err == nil {
			q.warn(receipt.Warnings)
			return receipt.Seq, nil
		}
		if !errors.Is(err, base.ErrConflict) {
			return 0, err
		}
		select { // a replica that is behind needs time to catch up
		case <-time.After(rand.N(time.Duration(race+1) * time.Millisecond)):
		case <-q.r.Context().Done():
			return 0, q.r.Context().Err()
		}
	}
	return 0, refuse(http.StatusServiceUnavailable, "SlowDown", "other requests keep changing the object; nothing was written, so try again")
}
