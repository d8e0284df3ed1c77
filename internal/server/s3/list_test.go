package s3

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// model has the visible versions of each key, the newest first.
type model map[string][]modelVersion

type modelVersion struct {
	id   string
	live bool
}

// listing returns the items of a whole listing. A version is its key, its id and whether it is the latest.
func (m model) listing(prefix, delimiter string, versions bool) (items, prefixes []string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		rest, within := strings.CutPrefix(key, prefix)
		if !within || len(m[key]) == 0 || !versions && !m[key][0].live {
			continue
		}
		if folder, _, found := strings.Cut(rest, delimiter); found && delimiter != "" {
			prefixes = slices.Compact(append(prefixes, prefix+folder+delimiter))
		} else if !versions {
			items = append(items, key)
		} else {
			for i, v := range m[key] {
				items = append(items, key, v.id, fmt.Sprint(i == 0))
			}
		}
	}
	return items, prefixes
}

// change makes a random put or delete.
func (m model) change(c *client, random *rand.Rand) {
	key := ""
	for range 1 + random.IntN(3) {
		key += []string{"a", "a", "b", "/", "/", "é", "@", "1"}[random.IntN(8)]
	}
	switch path, n := url.PathEscape(key), random.IntN(10); {
	case n < 3 && len(m[key]) > 0:
		i := random.IntN(len(m[key]))
		c.want("204", "DELETE /main/"+path+"?versionId="+m[key][i].id, "")
		m[key] = slices.Delete(m[key], i, i+1)
	case n < 6:
		m[key] = slices.Insert(m[key], 0, modelVersion{c.want("204", "DELETE /main/"+path, "").header("x-amz-version-id"), false})
	default:
		m[key] = slices.Insert(m[key], 0, modelVersion{c.put(path, key), true})
	}
}

// pages follows a listing to its end. next maps the elements of a page to the parameters for the next one.
func (c *client) pages(query string, next map[string]string, paths ...string) (items, prefixes []string) {
	c.T.Helper()
	for position := (url.Values{}); ; {
		r := c.want("200", "GET /main?"+query+"&"+position.Encode(), "")
		items, prefixes = append(items, r.texts(paths...)...), append(prefixes, r.texts("CommonPrefixes/Prefix")...)
		if r.text("IsTruncated") == "false" {
			return items, prefixes
		}
		before := position.Encode()
		for element, parameter := range next {
			position.Set(parameter, r.text(element))
		}
		if position.Encode() == before {
			c.T.Fatalf("the listing %s does not advance from %s", query, before)
		}
	}
}

func TestListingsAgainstModel(t *testing.T) {
	c, m, random := newClient(t), model{}, rand.New(rand.NewPCG(1, 2))
	for _, changes := range []int{6, 60, 100} {
		for range changes {
			m.change(c, random)
		}
		for range 8 {
			prefix, delimiter := []string{"", "", "a", "/", "b/"}[random.IntN(5)], []string{"", "/", "/", "a/", "é"}[random.IntN(5)]
			query := fmt.Sprintf("prefix=%s&delimiter=%s&max-keys=%d", prefix, url.QueryEscape(delimiter), 1+random.IntN(5))
			objects := fmt.Sprint(m.listing(prefix, delimiter, false))
			c.equal("V1 "+query, fmt.Sprint(c.pages(query, map[string]string{"NextMarker": "marker"}, "Contents/Key")), objects)
			c.equal("V2 "+query, fmt.Sprint(c.pages(query+"&list-type=2", map[string]string{"NextContinuationToken": "continuation-token"}, "Contents/Key")), objects)
			next := map[string]string{"NextKeyMarker": "key-marker", "NextVersionIdMarker": "version-id-marker"}
			c.equal("versions "+query, fmt.Sprint(c.pages(query+"&versions", next, "Key", "VersionId", "IsLatest")), fmt.Sprint(m.listing(prefix, delimiter, true)))
		}
	}
}

func TestListingDetails(t *testing.T) {
	c := newClient(t)
	c.put("a%20+/%01", "hello")
	c.put("b", "")
	r := c.want("200", "GET /main?list-type=2&encoding-type=url&max-keys=1", "")
	c.equal("a page", r.texts("Key", "ETag", "Size", "KeyCount", "LastModified"), []string{"1", "a%20%2B/%01", "2030-01-15T12:00:00.000Z", etagOf("hello"), "5"})
	c.put("c", "")
	c.equal("the next page is from the same moment", c.want("200", "GET /main?list-type=2&continuation-token="+r.text("NextContinuationToken"), "").texts("Key", "Size"), "[b 0]")
	c.equal("start-after", c.want("200", "GET /main?list-type=2&start-after=b", "").texts("Key"), "[c]")
	c.equal("a marker after the prefix", c.want("200", "GET /main?prefix=a&marker="+strings.Repeat("z", 2000), "").texts("Key"), "[]")
	c.equal("no keys", c.want("200", "GET /main?max-keys=0", "").texts("Key", "IsTruncated"), "[false]")
}
