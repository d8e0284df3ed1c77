package filetree

import (
	"strings"
	"testing"
	"time"
)

func TestMailDate(t *testing.T) {
	const sent = "From: a@example.com\r\nMessage-ID: <1@example.com>\r\n"
	for _, c := range []struct {
		name, text, want string
		isMail           bool
	}{
		{".eml", "Date: Tue, 1 Mar 2016 12:00:00 +0100\r\n\r\nbody", "2016-03-01T11:00:00Z", true},
		{".eml", "\ufeffdate: 1 Mar 16 12:00 EST\n\n", "2016-03-01T17:00:00Z", true},
		{".eml", "Date: Tue, 1 Mar 2016\r\n 12:00:00 -0800 (PST)\r\n\r\n", "2016-03-01T20:00:00Z", true},
		{".eml", "Date: Tue, 1 Mar 2016 12:00:00 -0800 PST\r\n\r\n", "2016-03-01T20:00:00Z", true},
		{".eml", "From - Mon Jan 1 00:00:00 2024\nDate: Tue, 1 Mar 2016 12:00:00 GMT\n\n", "2016-03-01T12:00:00Z", true},
		{".eml", "Subject: none\n\nDate: Tue, 1 Mar 2016 12:00:00 GMT\n", "", true},
		{".eml", "Date: yesterday\n\n", "", true},
		{".host:2,s", sent + "Date: Tue, 1 Mar 2016 12:00:00 +0000\r\n\r\n", "2016-03-01T12:00:00Z", true},
		{"cur/1.host:2,S", "From: a@example.com\nDate: Tue, 1 Mar 2016 12:00:00\n\n", "2016-03-01T12:00:00Z", true},
		{"new/1.host", "From: a@example.com\nDate: 2016-03-01T12:00:00Z\n\n", "2016-03-01T12:00:00Z", true},
		{"cur/2.host:2,", "", "", true},
		{"new/plan.txt", "A plan.", "", false},
		{".eml", "Date: Tue Mar  1 12:00:00 2016\n\n", "2016-03-01T12:00:00Z", true},
		{".txt", "From: the board\nDate: Tue, 1 Mar 2016 12:00:00 +0000\n\nA memo.", "", false},
		{"", "From a@example.com\n" + sent + "Date: Tue, 1 Mar 2016 12:00:00 +0000\n\nFrom b", "", false},
		{".msg", "\xd0\xcf\x11\xe0", "", true},
		{".pdf", "%PDF-1.7", "", false},
	} {
		want, _ := time.Parse(time.RFC3339, c.want)
		if got, isMail := mailDate(strings.NewReader(c.text), c.name); !got.Equal(want) || isMail != c.isMail {
			t.Errorf("%s %q: %v, %t; expected %s, %t", c.name, c.text, got, isMail, c.want, c.isMail)
		}
	}
}
