// Package s3fake is an object store in memory with the deviations of Ceph 16 or Backblaze B2 from Amazon S3. It checks no
// signatures. A bucket exists if its name is "plain", or "locked" for one with Object Lock.
package s3fake

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Quirks are the deviations of a server.
type Quirks struct {
	IgnoresMultipartLock bool // it accepts the lock headers of a multipart upload, and sets no lock
	BareETags            bool // If-Match holds only without the quotes
	NoConditions         bool // a conditional write gets 501
	AlwaysVersioned      bool
	IgnoresConditions    bool
	IgnoresLocks         bool // it accepts every lock, and sets none
}

// The servers that the manual names.
var (
	Ceph16 = Quirks{IgnoresMultipartLock: true, BareETags: true}
	B2     = Quirks{NoConditions: true, AlwaysVersioned: true}
)

// Version is one version of an object.
type Version struct {
	Key, ID     string // the key begins with the bucket's name
	Data        []byte
	Mode, Until string
	Hold        bool
}

func (v *Version) etag() string { return fmt.Sprintf("%x", md5.Sum(v.Data)) }

// Server is an [http.Handler].
type Server struct {
	Quirks

	mu       sync.Mutex
	versions []*Version // the oldest first
	uploads  map[string]*upload
	ids      int
}

type upload struct {
	Version
	parts map[int][]byte
}

// Versions returns copies of all, the oldest first.
func (s *Server) Versions() (all []Version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.versions {
		all = append(all, *v)
	}
	return all
}

func (s *Server) find(key, id string) *Version {
	for _, v := range slices.Backward(s.versions) {
		if v.Key == key && (id == "" || v.ID == id) {
			return v
		}
	}
	return nil
}

func (s *Server) isVersioned(key string) bool {
	return s.AlwaysVersioned || strings.HasPrefix(key, "locked")
}

func refuse(w http.ResponseWriter, status int, code string) {
	http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
}

func element(body []byte, name string) string {
	_, rest, _ := strings.Cut(string(body), "<"+name+">")
	text, _, _ := strings.Cut(rest, "<")
	return text
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a short one fails the test that sent it
	s.mu.Lock()
	defer s.mu.Unlock()
	key, q := strings.Trim(r.URL.Path, "/"), r.URL.Query()
	v := s.find(key, q.Get("versionId"))
	switch {
	case !strings.Contains(key, "/"):
		s.serveBucket(w, r, key)
	case q.Has("uploads") || q.Has("uploadId"):
		s.serveUpload(w, r, key, body)
	case r.Method == http.MethodPut && !q.Has("retention") && !q.Has("legal-hold"):
		s.store(w, r, s.locked(r, key, body))
	case v == nil:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case r.Method == http.MethodPut && s.IgnoresLocks:
	case r.Method == http.MethodPut && q.Has("retention"):
		v.Mode, v.Until = element(body, "Mode"), element(body, "RetainUntilDate")
	case r.Method == http.MethodPut:
		v.Hold = element(body, "Status") == "ON"
	case r.Method == http.MethodDelete && (v.Hold || v.Until != ""):
		refuse(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodDelete:
		s.versions = slices.DeleteFunc(s.versions, func(o *Version) bool { return o == v })
	case q.Has("retention") || q.Has("legal-hold"): // an answer to HEAD has what is set
		refuse(w, http.StatusNotFound, "NoSuchObjectLockConfiguration")
	default:
		describe(w.Header(), v)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(string(v.Data)))
	}
}

func describe(h http.Header, v *Version) {
	h.Set("ETag", `"`+v.etag()+`"`)
	h.Set("X-Amz-Version-Id", v.ID)
	if v.Until != "" {
		h.Set("X-Amz-Object-Lock-Mode", v.Mode)
		h.Set("X-Amz-Object-Lock-Retain-Until-Date", v.Until)
	}
	if v.Hold {
		h.Set("X-Amz-Object-Lock-Legal-Hold", "ON")
	}
}

// locked returns a new version with the lock that a request asks for.
func (s *Server) locked(r *http.Request, key string, data []byte) Version {
	if s.IgnoresLocks || s.IgnoresMultipartLock && r.Method == http.MethodPost {
		return Version{Key: key, Data: data}
	}
	lock := func(part string) string { return r.Header.Get("X-Amz-Object-Lock-" + part) }
	return Version{Key: key, Data: data, Mode: lock("Mode"), Until: lock("Retain-Until-Date"), Hold: lock("Legal-Hold") == "ON"}
}

func (s *Server) store(w http.ResponseWriter, r *http.Request, v Version) (stored bool) {
	match, isNew, current := r.Header.Get("If-Match"), r.Header.Get("If-None-Match") != "", s.find(v.Key, "")
	if !s.BareETags {
		match = strings.Trim(match, `"`)
	}
	switch {
	case s.NoConditions && (match != "" || isNew):
		refuse(w, http.StatusNotImplemented, "NotImplemented")
	case r.Header.Get("Content-Md5") == strings.Repeat("A", 22)+"==":
		refuse(w, http.StatusBadRequest, "BadDigest")
	case !s.IgnoresConditions && (isNew && current != nil || match != "" && (current == nil || match != current.etag())):
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		s.ids++
		if v.ID = strconv.Itoa(s.ids); !s.isVersioned(v.Key) {
			v.ID, s.versions = "null", slices.DeleteFunc(s.versions, func(o *Version) bool { return o == current })
		}
		s.versions = append(s.versions, &v)
		describe(w.Header(), &v)
		return true
	}
	return false
}

func (s *Server) serveUpload(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	u := s.uploads[key]
	switch {
	case r.URL.Query().Has("uploads"):
		if s.uploads == nil {
			s.uploads = map[string]*upload{}
		}
		s.uploads[key] = &upload{s.locked(r, key, nil), map[int][]byte{}}
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodPut:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		u.parts[number] = body
		w.Header().Set("ETag", `"part"`)
	case r.Method == http.MethodPost:
		for _, number := range slices.Sorted(maps.Keys(u.parts)) {
			u.Data = append(u.Data, u.parts[number]...)
		}
		if s.store(w, r, u.Version) {
			fmt.Fprint(w, `<CompleteMultipartUploadResult><ETag>"whole"</ETag></CompleteMultipartUploadResult>`)
		}
	}
}

func (s *Server) serveBucket(w http.ResponseWriter, r *http.Request, name string) {
	switch q := r.URL.Query(); {
	case q.Has("versioning") && s.isVersioned(name):
		fmt.Fprint(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	case q.Has("versioning"):
		fmt.Fprint(w, "<VersioningConfiguration/>")
	case q.Has("object-lock") && name == "locked":
		fmt.Fprint(w, "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	case q.Has("object-lock"):
		refuse(w, http.StatusNotFound, "ObjectLockConfigurationNotFoundError")
	default:
		fmt.Fprintf(w, "<Result>%s</Result>", s.list(name+"/", q.Get("prefix"), q.Get("delimiter"), q.Has("versions")))
	}
}

func (s *Server) list(bucket, prefix, delimiter string, allVersions bool) string {
	sorted := slices.Clone(s.versions)
	slices.Reverse(sorted)
	slices.SortStableFunc(sorted, func(a, b *Version) int { return cmp.Compare(a.Key, b.Key) })
	var rows []string
	for _, v := range sorted {
		rest, listed := strings.CutPrefix(v.Key, bucket+prefix)
		folder, _, isDeeper := strings.Cut(rest, "/")
		switch current := s.find(v.Key, "") == v; {
		case !listed:
		case isDeeper && delimiter != "":
			rows = append(rows, "<CommonPrefixes><Prefix>"+prefix+folder+"/</Prefix></CommonPrefixes>")
		case allVersions:
			rows = append(rows, fmt.Sprintf("<Version><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%t</IsLatest><Size>%d</Size><LastModified>%s</LastModified></Version>",
				prefix+rest, v.ID, current, len(v.Data), time.Now().UTC().Format(time.RFC3339)))
		case current:
			rows = append(rows, "<Contents><Key>"+prefix+rest+"</Key></Contents>")
		}
	}
	return strings.Join(slices.Compact(rows), "")
}
