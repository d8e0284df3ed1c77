package proof

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record"
)

// TestClaimsInWords holds what a result says of each claim, the subject that it also
// answers to, and the value that it is about.
func TestClaimsInWords(t *testing.T) {
	v := rangeVault(t)
	secret := put('k', "sealed", "secret")
	secret.Enc = "age"
	single := v.tx(secret)
	v.commit()
	end := v.size() - 1
	list := func(s record.RangeSubject) []byte { return mustEncodeRange(t, v.rangeProof(s, false)) }
	count := func(s record.RangeSubject) []byte { return mustEncodeRange(t, v.rangeProof(s, true)) }
	colours := record.RangeSubject{Space: 'k', Prefix: []byte("colours/0")}
	limited, last := colours, colours
	limited.Limit, last.Limit, last.Reverse = 2, 2, true
	second := v.ops["kcolours/03"][1].seq
	for _, tc := range []struct {
		name  string
		file  []byte
		says  []string // parts of what Describe says
		also  string   // another subject that it answers to
		value string   // what the claim is about; "": not about one value
	}{
		{"encrypted", v.keyProof('k', "sealed"), []string{`stored encrypted with "age"`}, fmt.Sprintf(`past:{"key":"sealed","at":%d}`, end), "secret"},
		{"deleted", v.keyProof('k', "colours/07"), []string{"deleted it"}, fmt.Sprintf(`past:{"key":"colours/07","at":%d}`, end), ""},
		{"every key", list(record.RangeSubject{Space: 'k'}), []string{"This is every key in the log"}, fmt.Sprintf(`list:{"at":%d}`, end), ""},
		{"a prefix", list(colours), []string{`These are all keys matching {"prefix":"colours/0"}`}, fmt.Sprintf(`list:{"prefix":"colours/0","at":%d}`, end), ""},
		{"the first", list(limited), []string{"These are the first 2 keys matching", "The list reached its limit"}, "", ""},
		{"the last", list(last), []string{"These are the last 2 keys matching", "The list reached its limit"}, "", ""},
		{"a count", count(record.RangeSubject{Space: 'k'}), []string{"keys in the log", "have a value"}, fmt.Sprintf(`count:{"at":%d}`, end), ""},
		{"an old list", list(record.RangeSubject{Space: 'k', At: 9}), []string{"That commit is record 7", "This proof is about the past"}, "", ""},
		{"a history", mustEncode(t, v.chainProof('k', "colours/07", 0)), []string{"all versions", "version 2, record 18: deleted", "version 1, record 10: 7 bytes"}, fmt.Sprintf(`history:{"key":"colours/07","at":%d}`, end), ""},
		{"a history of the past", mustEncode(t, v.chain('k', "colours/03", 17, time.Time{}, true)), []string{"the versions written up to record 17"}, "", ""},
		{"a history of nothing", mustEncode(t, v.chainProof('k', "none", 0)), []string{"has never been written"}, "", ""},
		{"a value of the past", mustEncode(t, v.chainProof('k', "colours/03", 17)), []string{"after record 17 was: version 3"}, "", "third"},
		{"the past of nothing", mustEncode(t, v.chainProof('k', "none", 9)), []string{"had not been written as of record 9, and has not been written since"}, "", ""},
		{"too early", mustEncode(t, v.chainProof('k', "sealed", 9)), []string{"had not been written as of record 9. The position of its first version"}, "", ""},
		{"an op", v.opProof(second, 0), []string{fmt.Sprintf("Operation 0 of the transaction in record %d", second), "colours/03"}, "", "second"},
		{"a record of one value", v.recordProof(single, v.size()), nil, "", "secret"},
		{"a record of several", v.recordProof(second, v.size()), nil, "", ""},
		{"consistency", v.consistencyProof(9, v.size()).Encode(), []string{"The first 9 records", "Compare this root with your own checkpoint", "Not proven: what the records contain"}, "", ""},
	} {
		res, err := v.verifier().Verify(append(tc.file, "— witness.example AAAAAQU=\n"...))
		if err != nil {
			t.Errorf("%s: %v", tc.name, err)
			continue
		}
		if err := res.CheckCosigners("no key"); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: cosigned by no key: %v", tc.name, err)
		}
		said := strings.Join(res.Describe(), "\n")
		for _, part := range append(tc.says, "Other signatures on the checkpoint: 1. They were not checked") {
			if !strings.Contains(said, part) {
				t.Errorf("%s: no %q in\n%s", tc.name, part, said)
			}
		}
		if tc.also != "" && res.CheckSubject(tc.also) != nil {
			t.Errorf("%s: it does not answer to %s", tc.name, tc.also)
		}
		for _, other := range []string{"", "colours/0", fmt.Sprintf("history:%d", end), strings.Replace(tc.also, fmt.Sprint(end), fmt.Sprint(end-1), 1)} {
			if !errors.Is(res.CheckSubject(other), ErrSubject) {
				t.Errorf("%s: it answers to %q", tc.name, other)
			}
		}
		if err := res.CheckValue(strings.NewReader(tc.value)); (err == nil) != (tc.value != "") {
			t.Errorf("%s: the value %q: %v", tc.name, tc.value, err)
		}
	}
}

// TestSignedBy keeps of a note the signatures of one key.
func TestSignedBy(t *testing.T) {
	v := sampleVault(t)
	cos, err := NewCosigner(v.keys.Cosigner.SKey)
	if err != nil {
		t.Fatal(err)
	}
	note := v.checkpointAt(9)
	both, err := cos.Cosign(note, 1_700_000_000)
	if err != nil {
		t.Fatal(err)
	}
	if own, err := SignedBy(both, mustVKey(t, v.keys.Log.VKey)); err != nil || string(own) != string(note) {
		t.Errorf("%q, %v", own, err)
	}
	if own, err := SignedBy(note, mustVKey(t, v.keys.Cosigner.VKey)); !errors.Is(err, ErrSignature) {
		t.Errorf("a signature that is not there: %q, %v", own, err)
	}
	if _, err := SignedBy(note[1:len(note)-1], mustVKey(t, v.keys.Log.VKey)); !errors.Is(err, ErrFormat) {
		t.Errorf("no note: %v", err)
	}
}
