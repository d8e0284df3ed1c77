package s3

// A form upload is signed by a policy that says what the other fields may be.

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/server/s3/multipart"
	"graven/internal/server/s3/sigv4"
)

func invalidPolicy(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "InvalidPolicyDocument", "the policy is not valid: "+format, args...)
}

func againstPolicy(format string, args ...any) error {
	return refuse(http.StatusForbidden, "AccessDenied", "Invalid according to Policy: "+format, args...)
}

// formPolicy is a policy while the fields of a form are compared with it.
type formPolicy struct {
	fields      map[string]string
	covered     map[string]bool
	typePrefix  string // of all types in the field content-type, because a browser obeys the last of several
	least, most int64  // bytes of the file
}

// checkPolicy refuses fields that their policy does not allow.
func checkPolicy(fields map[string]string, now time.Time) (*formPolicy, error) {
	text, err := base64.StdEncoding.DecodeString(fields["policy"])
	var members map[string]json.RawMessage // a struct would also take names in another case
	var expiration time.Time
	var conditions []any
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	list := json.NewDecoder(bytes.NewReader(members["conditions"]))
	if list.UseNumber(); err != nil || json.Unmarshal(members["expiration"], &expiration) != nil || list.Decode(&conditions) != nil {
		return nil, invalidPolicy("expected JSON in base64, with an expiration and a list of conditions")
	}
	if now.After(expiration) {
		return nil, againstPolicy("Policy expired.")
	}
	p := &formPolicy{fields: fields, covered: map[string]bool{"policy": true, "x-amz-signature": true}, most: math.MaxInt64}
	p.typePrefix = commonStart(fields["content-type"])
	for _, c := range conditions {
		if err := p.check(c); err != nil {
			return nil, err
		}
	}
	for name := range fields {
		if !p.covered[name] && !strings.HasPrefix(name, "x-ignore-") {
			return nil, againstPolicy("no condition covers the field %.60q", name)
		}
	}
	return p, nil
}

func (p *formPolicy) check(condition any) error {
	if exact, is := condition.(map[string]any); is && len(exact) > 0 {
		for name, value := range exact {
			if err := p.compare("eq", name, fmt.Sprint(value)); err != nil {
				return err
			}
		}
		return nil
	}
	list, _ := condition.([]any)
	if len(list) != 3 {
		return invalidPolicy("a condition must be an object, or a list of three")
	}
	operator, a, b := strings.ToLower(fmt.Sprint(list[0])), fmt.Sprint(list[1]), fmt.Sprint(list[2])
	if name, isField := strings.CutPrefix(a, "$"); isField && (operator == "eq" || operator == "starts-with") {
		return p.compare(operator, name, b)
	}
	least, hasLeast := position(a)
	most, hasMost := position(b)
	if operator != "content-length-range" || !hasLeast || !hasMost {
		return invalidPolicy("the condition %.100s is not known", fmt.Sprint(list))
	}
	p.least, p.most = max(p.least, least), min(p.most, most)
	return nil
}

func (p *formPolicy) compare(operator, name, wanted string) error {
	name = strings.ToLower(name)
	p.covered[name] = true
	value := p.fields[name]
	if operator != "eq" {
		if name == "content-type" {
			value = p.typePrefix
		}
		value = value[:min(len(value), len(wanted))]
	}
	if value != wanted {
		return againstPolicy("Policy Condition failed: [%q, \"$%.60s\", %.100q]", operator, name, wanted)
	}
	return nil
}

// commonStart returns what all entries of a list with commas begin with.
func commonStart(list string) string {
	start := list
	for entry := range strings.SplitSeq(strings.ReplaceAll(list, ", ", ","), ",") {
		n := 0
		for n < min(len(start), len(entry)) && start[n] == entry[n] {
			n++
		}
		start = start[:n]
	}
	return start
}

// formKey returns the key that a form names. It measures first, because the field can repeat a long file name many times.
func formKey(form *sigv4.Form) (string, error) {
	const variable = "${filename}"
	key := form.Fields["key"]
	switch size := len(key) + strings.Count(key, variable)*(len(form.Filename)-len(variable)); {
	case size == 0:
		return "", invalidArgument("the form needs the field key, before the file")
	case size > record.MaxKey:
		return "", errKeyTooLong
	}
	return strings.ReplaceAll(key, variable, form.Filename), nil
}

// formFile is the file of a form, which fails unless its size is one that the policy allows.
type formFile struct {
	multipart.Source
	policy *formPolicy
	read   int64
}

func (f *formFile) Read(p []byte) (int, error) {
	n, err := f.Source.Read(p)
	switch f.read += int64(n); {
	case f.read > f.policy.most:
		return 0, refuse(http.StatusBadRequest, "EntityTooLarge", "the policy allows at most %d bytes", f.policy.most)
	case isEnd(err) && f.read < f.policy.least:
		return 0, refuse(http.StatusBadRequest, "EntityTooSmall", "the policy requires at least %d bytes, but the file has %d", f.policy.least, f.read)
	}
	return n, err
}

// postObject answers a form upload. Its fields have become the request's headers.
func (q *request) postObject() error {
	body := sigv4.BodyOf(q.r)
	form := body.Form()
	if form == nil {
		return refuse(http.StatusPreconditionFailed, "PreconditionFailed", "a POST to a bucket must be a signed form, of the type multipart/form-data")
	}
	key, err := formKey(form)
	if err != nil {
		return err
	}
	fields := form.Fields
	fields["bucket"], fields["key"], q.key = q.bucket, key, []byte(key)
	policy, err := checkPolicy(fields, q.now())
	if err != nil {
		return err
	}
	v, _, p, err := q.newObject()
	if err != nil {
		return err
	}
	if text := fields["tagging"]; text != "" {
		if err := q.admitXML([]byte(text)); err != nil {
			return err
		}
		var tagging taggingXML
		if xml.Unmarshal([]byte(text), &tagging) != nil {
			return malformedXML("the field tagging is not a Tagging document")
		}
		if p.Meta.Tags, err = tagging.tags(maxObjectTags); err != nil {
			return err
		}
	}
	if err := q.putFrom(v, p, &formFile{Source: body, policy: policy}, -1); err != nil {
		return err
	}
	return q.answerForm(fields, p.Meta.ETag)
}

func (q *request) answerForm(fields map[string]string, etag string) error {
	location := (&url.URL{Path: strings.TrimSuffix(q.r.URL.Path, "/") + "/" + string(q.key)}).String()
	target := fields["success_action_redirect"]
	if target == "" {
		target = fields["redirect"]
	}
	if to, err := url.Parse(target); err == nil && (to.Scheme == "http" || to.Scheme == "https") && !q.opts.NoRedirects {
		result := "bucket=" + url.QueryEscape(q.bucket) + "&key=" + url.QueryEscape(string(q.key)) + "&etag=" + url.QueryEscape(quoted(etag))
		to.RawQuery = strings.TrimPrefix(to.RawQuery+"&"+result, "&")
		q.w.Header().Set("Location", to.String())
		q.w.WriteHeader(http.StatusSeeOther)
		return nil
	}
	q.w.Header().Set("Location", location)
	switch status, _ := strconv.Atoi(fields["success_action_status"]); status {
	case http.StatusCreated:
		text, err := marshal(xml.StartElement{Name: xml.Name{Local: "PostResponse"}}, struct {
			Location, Bucket string
			Key              keyText
			ETag             string
		}{location, q.bucket, keyText(q.key), quoted(etag)})
		if err == nil {
			sendXML(q.w, status, text)
		}
		return err
	case http.StatusOK:
	default:
		q.w.WriteHeader(http.StatusNoContent)
	}
	return nil
}
