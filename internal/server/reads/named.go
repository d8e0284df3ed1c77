package reads

import (
	"encoding/json"
	"net/url"
	"strings"

	"graven/internal/format/record"
)

// NamedInProofs returns the keys whose history or past somebody has asked a proof of. Such a proof shows whole records, so
// its event is filed under "log", and not under the key.
func NamedInProofs(w Log) (map[string]bool, error) {
	keys := map[string]bool{}
	for r, err := range history(w, []byte("log")) {
		if err != nil {
			return nil, err
		}
		word, rest, _ := strings.Cut(r.subject(), ":")
		if space, key, _, err := record.ParseSubjectAt(rest); err == nil && space == record.SpaceUser && (word == "history" || word == "past") {
			keys[string(key)] = true
		}
	}
	return keys, nil
}

// subject returns what a request for a proof was about. It is empty for other events.
func (e *Event) subject() string {
	if e.How != "Prove" {
		return ""
	}
	var message struct{ Subject string }
	if json.Unmarshal([]byte(e.Query), &message) == nil {
		return message.Subject
	}
	if path, err := url.ParseRequestURI(e.Query); err == nil {
		return path.Query().Get("subject")
	}
	return ""
}
