package server_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// secret is in every key and value that a grant to p/ must not show.
const secret = "geheim"

// shows says whether an answer has the secret, as text, in base64 at any offset, or as the
// hash of a value. Numbers have their own tests.
func shows(answer string, hashes ...string) bool {
	texts := []string{answer}
	for _, word := range regexp.MustCompile(`[A-Za-z0-9+/]{6,}`).FindAllString(answer, -1) {
		for cut := range min(4, len(word)) {
			part := word[cut:]
			if len(part)%4 == 1 {
				part = part[:len(part)-1]
			}
			b, _ := base64.RawStdEncoding.DecodeString(part)
			texts = append(texts, string(b))
		}
	}
	for _, text := range texts {
		for _, s := range append(hashes, secret) {
			if strings.Contains(text, s) {
				return true
			}
		}
	}
	return false
}

func quoted(s string) string {
	b, _ := json.Marshal(s) // never fails for text
	return string(b)
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// TestPrefix: who may do everything to keys that begin with p/ sees and changes nothing else.
func TestPrefix(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	// Keys on both sides, right beside, and in the same transactions.
	first := r.put(t, "o/"+secret, "1 "+secret, "p/a", "a", "p/b", "b", "p0"+secret, "2 "+secret, "p", "3 "+secret, "record:1", "4 "+secret, "p.\xff"+secret, "5 "+secret)
	r.put(t, "p/a", "a2", "o/"+secret, "6 "+secret)
	last := r.put(t, "o/"+secret+"2", "7 "+secret, "p0", "8 "+secret)
	r.put(t, "p/c", "c")
	for i := range 20 { // what lies between them is on the way to every key
		r.put(t, fmt.Sprintf("a/%s%d", secret, i), "x", fmt.Sprintf("z/%s%d", secret, i), "x")
	}
	who := r.grant(t, server.Grant{Actor: secret + "-admin", Roles: []string{"admin"}, Prefix: "p/"})
	_ = r.grant(t, server.Grant{Actor: secret, Roles: []string{"read"}, Prefix: "o/"})
	if !shows(b64("xx"+secret)) || !shows("a "+b64(secret)) || shows(b64("nothing at all")) {
		t.Fatal("this test sees nothing")
	}

	bounds := []string{
		``, `,"from64":"` + b64("o/") + `"`, `,"to64":"` + b64("q") + `"`, `,"after64":"` + b64("o/") + `"`, `,"after64":"` + b64("p0") + `"`, `,"reverse":true`,
		`,"reverse":true,"after64":"` + b64("q") + `"`, `,"reverse":true,"from64":"` + b64("a") + `","to64":"` + b64("z") + `"`, `,"limit":1`, `,"limit":4294967295`,
		`,"at":{"seq":2}`, `,"at":{"time":"2200-01-01T00:00:00Z"}`, `,"reverse":true,"limit":1`,
	}
	var asked []string
	add := func(method, format string, args ...any) {
		asked = append(asked, method+" "+fmt.Sprintf(`{"vault":"main"`+format+`}`, args...))
	}
	for _, prefix := range []string{``, `,"prefix":"p"`, `,"prefix":"p/"`, `,"prefix":"o/"`, `,"prefix":"p0"`, `,"prefix":"p/a"`, `,"prefix64":"` + b64("p/") + `"`, `,"prefix64":"` + b64("p") + `"`} {
		for _, b := range bounds {
			add("List", `%s%s`, prefix, b)
			add("List", `%s%s,"prove":true`, prefix, b)
		}
		add("Diff", `%s,"from":{"seq":1}`, prefix)
		add("Diff", `%s,"from":{"seq":1},"after64":"%s"`, prefix, b64("a"))
		add("Diff", `%s,"from":{"seq":1},"after64":"%s"`, prefix, b64("p/c"))
	}
	for _, key := range []string{"p/a", "p/none", "p/0", "p/zzz", "p0", "p", "o/" + secret, "record:1", "p/../o/x", "grant/token:1", "\x00grant/"} {
		for _, name := range []string{`"key":` + quoted(key), `"key64":"` + b64(key) + `"`} {
			add("Get", `,%s`, name)
			add("Get", `,%s,"prove":true,"knownSize":2`, name)
			add("Get", `,%s,"prove":true,"at":{"seq":%d}`, name, first)
			add("ListVersions", `,%s,"prove":true`, name)
			for _, s := range []string{`{"absent":true}`, `{"present":true}`, `{"seq":99}`, `{"value":"` + record.IDOf(nil).String() + `"}`} {
				add("Commit", `,"ops":[{"require":{%s,"if":%s}}]`, name, s)
				if !strings.HasPrefix(key, "p/") {
					add("Commit", `,"ops":[{"put":{%s,"text":"x","if":%s}}]`, name, s)
					add("Commit", `,"ops":[{"delete":{%s,"if":%s}}]`, name, s)
				}
			}
		}
		subjects := []string{key, "b64:" + b64(key), "space:00:" + key, "space:75:" + key, "space:00:b64:" + b64(key), "space:75:b64:" + b64(key)}
		for _, word := range []string{"history", "past"} {
			for _, form := range []string{`{"key":%[1]s}`, `{"key64":"%[2]s"}`, `{"key":%[1]s,"at":%[3]d}`, `{"space":"00","key":%[1]s}`, `{"space":"75","key":%[1]s}`, `{ "key":%[1]s}`} {
				subjects = append(subjects, word+":"+fmt.Sprintf(form+"%.0[1]s%.0[2]s%.0[3]d", quoted(key), b64(key), first))
			}
		}
		for _, s := range subjects {
			add("Prove", `,"subject":%s`, quoted(s))
			add("Prove", `,"subject":%s,"cosigned":true,"knownSize":3`, quoted(s))
		}
	}
	for _, word := range []string{"list", "count"} {
		for _, s := range []string{`{}`, `{"prefix":"p"}`, `{"prefix":"p/"}`, `{"prefix":"p/","from":"a","to":"z"}`, `{"prefix":"p/","limit":1}`, `{"prefix":"p/","reverse":true}`, `{"from":"p/","to":"p0"}`, `{"prefix":"p/","compact":true}`, `{"prefix":"p/zz"}`, `{"space":"00"}`, `{"space":"00","prefix":"p/"}`, `{"prefix64":"cC8="}`, `{"prefix":"p/","at":2}`} {
			add("Prove", `,"subject":%s`, quoted(word+":"+s))
		}
	}
	for seq := range last + 4 {
		add("Prove", `,"subject":"record:%d"`, seq)
		add("Prove", `,"subject":"signed:%d"`, seq)
		add("Prove", `,"subject":"size:%d"`, seq)
		add("Prove", `,"subject":%s`, quoted(fmt.Sprintf(`op:{"seq":%d,"op":0}`, seq)))
	}
	inside := [][2]string{{"p/", "p0"}, {"p/a", "p/z"}, {"p/x", "p0"}, {"p/", "p/\xff"}}
	for i, b := range append(inside, [][2]string{{"", ""}, {"p/", ""}, {"", "p0"}, {"o", "p0"}, {"p/", "p0\x00"}, {"p/", "q"}, {"p", "p/z"}, {"p.", "p/"}, {"p.", "p0"}, {"p/a", "q/"}, {"p0", "p1"}, {"p", "p0"}, {"p/z", "p1"}}...) {
		want := "permission_denied"
		if i < len(inside) {
			want = ""
		}
		body := fmt.Sprintf(`{"vault":"main","ops":[{"requireUnchanged":{"from64":"%s","to64":"%s","since":1000000}},{"put":{"key":"p/x","text":"x"}}]}`, b64(b[0]), b64(b[1]))
		if end, _ := r.ask(t, who, ledgerAPI+"Commit", body); end.Code != want {
			t.Errorf("unchanged %q: %+v, wanted %q", b, end, want)
		}
	}
	add("Commit", `,"ops":[{"append":{"text":"x"}}]`)
	add("Find", `,"value":"%s"`, record.IDOf([]byte("1 "+secret)))
	for _, m := range []string{"ListRecords", "Follow", "GetStatus", "ListSnapshots"} {
		add(m, ``)
	}
	hashes := []string{record.IDOf([]byte("1 " + secret)).Hex(), record.IDOf([]byte("6 " + secret)).Hex(), record.IDOf([]byte("8 " + secret)).Hex()}
	answered := 0
	for _, q := range asked {
		method, body, _ := strings.Cut(q, " ")
		end, heard := r.ask(t, who, ledgerAPI+method, body)
		if end.Code == "" {
			answered++
		} else {
			heard = strings.ReplaceAll(heard, secret+"-admin", "")                                   // who hears it is called so
			for _, word := range regexp.MustCompile(`[A-Za-z0-9+/=:]{6,}`).FindAllString(body, -1) { // and may hear what he said
				heard = strings.ReplaceAll(heard, word, "")
			}
		}
		if end.Code == "internal" || end.Code == "unknown" || shows(heard, hashes...) {
			t.Errorf("%s: %+v %.1500s", q, end, heard)
		}
	}
	t.Logf("%d requests, %d answered", len(asked), answered)
	if len(asked) < 600 || answered < 60 {
		t.Errorf("%d requests, %d answered", len(asked), answered)
	}
	for _, path := range []string{"/values/main/p0", "/values/main/p", "/values/main/p%2F..%2F..%2Fo%2Fx", "/values/main/o/" + secret, "/records/main/2/0", "/records/main/2/1", "/log/main/tile/entries/000.p/3", "/log/main/tile%2Fentries/000.p/3"} {
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			if a, text := r.do(t, method, path, nil, "Authorization", "Bearer "+who); a.StatusCode < 400 && !strings.HasSuffix(path, "%2Fx") {
				t.Errorf("%s %s: %s: %s", method, path, a.Status, text)
			}
		}
	}
	_, vaults := r.ask(t, who, ledgerAPI+"ListVaults", `{}`)
	if strings.Contains(vaults, `"keys"`) {
		t.Errorf("how many keys there are: %s", vaults)
	}
	for key, entry := range map[string]uint64{"o/" + secret: first + 2, "p0": last, "p": first, "record:1": first} {
		if e, err := r.vault.View().Get([]byte(key)); err != nil || e.Seq != entry {
			t.Errorf("%s has changed: %+v, %v", key, e, err)
		}
	}
}

// TestRecordsAroundATime: a proof about a time shows two whole records, and so is for who may see all keys.
func TestRecordsAroundATime(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "p/a", "x")
	at := r.vault.Status().Time.UTC().Format("2006-01-02T15:04:05.000000000Z")
	r.put(t, "o/"+secret, "x")
	part := r.grant(t, server.Grant{Actor: "part", Roles: []string{"read", "prove"}, Prefix: "p/"})
	whole := r.grant(t, server.Grant{Actor: "whole", Roles: []string{"read", "prove"}})
	for _, ask := range []string{
		`Prove {"vault":"main","subject":` + quoted(`list:{"prefix":"p/","time":"`+at+`"}`) + `}`,
		`Prove {"vault":"main","subject":` + quoted(`count:{"prefix":"p/","time":"`+at+`"}`) + `}`,
		`List {"vault":"main","prefix":"p/","prove":true,"at":{"time":"` + at + `"}}`,
	} {
		method, body, _ := strings.Cut(ask, " ")
		if end, heard := r.ask(t, part, ledgerAPI+method, body); end.Code != "permission_denied" || shows(heard) {
			t.Errorf("%s, by who may see p/: %+v %s", ask, end, heard)
		}
		if end, heard := r.ask(t, whole, ledgerAPI+method, body); end.Code != "" || !shows(heard) {
			t.Errorf("%s, by who may see all: %+v %s", ask, end, heard)
		}
	}
}

// TestProofsOfTables: a row has a proof for who may see all of the vault, by whatever name he asks for it.
func TestProofsOfTables(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for who, want := range map[string]string{
		r.grant(t, server.Grant{Actor: "reader", Roles: []string{"read"}}):                      "",
		r.grant(t, server.Grant{Actor: "part", Roles: []string{"read", "prove"}, Prefix: "p/"}): "permission_denied",
		r.grant(t, server.Grant{Actor: "writer", Roles: []string{"append"}}):                    "permission_denied",
	} {
		for _, subject := range []string{`space:73:row`, `space:73:b64:cm93`, `past:{"space":"73","key":"row"}`, `list:{"space":"73"}`, `list:{"space":"73","prefix":"p/"}`} {
			if end, _ := r.ask(t, who, ledgerAPI+"Prove", `{"vault":"main","subject":`+quoted(subject)+`}`); end.Code != want {
				t.Errorf("%s: %+v, wanted %q", subject, end, want)
			}
		}
	}
}

// TestGrantsAreHidden: what was granted is for who may manage it, whatever else somebody may do.
func TestGrantsAreHidden(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "v")
	tokens := map[string]string{}
	for _, role := range server.Roles {
		tokens[role] = r.grant(t, server.Grant{Actor: secret + role, Roles: []string{role}})
	}
	size := r.vault.View().Size()
	for role, as := range tokens {
		doc := fmt.Sprintf(`{"actor":"%s%s","roles":["%s"]}`, secret, role, role)
		if _, heard := r.ask(t, token, ledgerAPI+"Find", `{"vault":"main","value":"`+record.IDOf([]byte(doc)).String()+`"}`); strings.Contains(heard, "grant/") {
			t.Errorf("a grant is found as a key: %s", heard)
		}
		for seq := range size {
			a, text := r.do(t, "GET", fmt.Sprintf("/records/main/%d/0", seq), nil, "Authorization", "Bearer "+as)
			if a.StatusCode == http.StatusOK && role != "admin" && strings.Contains(text, `"roles"`) {
				t.Errorf("%s reads a grant: %s", role, text)
			}
		}
		for _, subject := range []string{"space:00:grant/" + server.TokenCredential(as), `list:{"space":"00"}`, `count:{"space":"00","prefix":"grant/"}`, `history:{"space":"00","key":"grant/` + server.TokenCredential(as) + `"}`} {
			end, _ := r.ask(t, as, ledgerAPI+"Prove", `{"vault":"main","subject":`+quoted(subject)+`}`)
			if (end.Code == "") != (role == "admin") {
				t.Errorf("%s proves %s: %+v", role, subject, end)
			}
		}
		for _, key := range []string{"grant/" + server.TokenCredential(as), "\x00grant/" + server.TokenCredential(as)} {
			if end, heard := r.ask(t, as, ledgerAPI+"Get", `{"vault":"main","key":`+quoted(key)+`}`); end.Code == "" {
				t.Errorf("%s gets %q: %s", role, key, heard)
			}
			_, _ = r.ask(t, as, ledgerAPI+"Commit", `{"vault":"main","ops":[{"put":{"key":`+quoted(key)+`,"text":"{\"actor\":\"x\",\"roles\":[\"admin\"]}"}}]}`)
			if g, err := server.GrantTo(r.vault, server.TokenCredential(as)); err != nil || g.Roles[0] != role {
				t.Errorf("%s changed his grant: %+v, %v", role, g, err)
			}
		}
	}
}

// TestWritersHearNothing: who may write and not read learns nothing of what a key holds.
func TestWritersHearNothing(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", secret)
	value := record.IDOf([]byte(secret)).Hex()
	writer, reader := r.grant(t, server.Grant{Actor: "w", Roles: []string{"append"}}), r.grant(t, server.Grant{Actor: "rw", Roles: []string{"append", "read"}})
	for _, c := range []string{`{"absent":true}`, `{"seq":99}`, `{"value":"` + record.IDOf(nil).String() + `"}`} {
		body := `{"vault":"main","ops":[{"put":{"key":"a","text":"x","if":` + c + `}}]}`
		if end, heard := r.ask(t, writer, ledgerAPI+"Commit", body); end.Code != "failed_precondition" || strings.Contains(heard, value) {
			t.Errorf("%s: %s", c, heard)
		}
		if end, heard := r.ask(t, reader, ledgerAPI+"Commit", body); end.Code != "failed_precondition" || !strings.Contains(heard, value) {
			t.Errorf("%s, and may read: %s", c, heard)
		}
	}
	for _, method := range []string{"PUT", "DELETE"} {
		if a, heard := r.do(t, method, "/values/main/a", nil, "If-Match", `"`+record.IDOf(nil).String()+`"`, "Authorization", "Bearer "+writer); a.StatusCode != 412 || strings.Contains(heard, value) {
			t.Errorf("%s: %s: %s", method, a.Status, heard)
		}
	}
}

// TestPagesWithinBounds: a page that goes on keeps to the bounds that were asked for.
func TestPagesWithinBounds(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "", "b", "", "c", "", "d", "", "e", "")
	for query, want := range map[string]string{
		`"from64":"` + b64("c") + `","after64":"` + b64("a") + `"`:                                        "cde",
		`"from64":"` + b64("b") + `","to64":"` + b64("d") + `","after64":"` + b64("b") + `"`:              "c",
		`"to64":"` + b64("c") + `","reverse":true,"after64":"` + b64("e") + `"`:                           "ba",
		`"from64":"` + b64("b") + `","reverse":true,"after64":"` + b64("d") + `"`:                         "cb",
		`"from64":"` + b64("d") + `","to64":"` + b64("b") + `"`:                                           "",
		`"from64":"` + b64("d") + `","to64":"` + b64("b") + `","reverse":true`:                            "",
		`"prefix":"c","from64":"` + b64("a") + `","to64":"` + b64("z") + `","after64":"` + b64("a") + `"`: "c",
	} {
		_, heard := r.ask(t, token, ledgerAPI+"List", `{"vault":"main",`+query+`}`)
		got := ""
		for _, m := range regexp.MustCompile(`"key":\s*"(.)"`).FindAllStringSubmatch(heard, -1) {
			got += m[1]
		}
		if got != want {
			t.Errorf("%s: %q, wanted %q", query, got, want)
		}
	}
}

// TestKeysCalledLikeSubjects: a key that is called as a kind of subject is a key.
func TestKeysCalledLikeSubjects(t *testing.T) {
	r := start(t, server.Options{})
	as := r.grant(t, server.Grant{Actor: "x", Roles: []string{"read", "prove"}, Prefix: "p/"})
	for _, word := range proof.SubjectWords {
		key := strings.TrimSuffix(word, ":")
		r.put(t, key, "x")
		if end, _ := r.ask(t, as, ledgerAPI+"Prove", `{"vault":"main","subject":`+quoted(key)+`}`); end.Code != "permission_denied" {
			t.Errorf("%s: %+v", key, end)
		}
		if end, _ := r.ask(t, token, ledgerAPI+"Prove", `{"vault":"main","subject":`+quoted(key)+`}`); end.Code != "" {
			t.Errorf("%s: %+v", key, end)
		}
	}
}
