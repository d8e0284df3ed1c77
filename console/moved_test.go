package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReleasedModulesAreServed(t *testing.T) {
	server := httptest.NewServer(http.StripPrefix("/proxy", New()))
	defer server.Close()
	for folder, names := range map[string]string{
		"assets/verify/": "anchor custody dropped evidence file form gaps handover lines note older package policy proof result rows saved standin subject timed token trust value x509 zip",
		"package/check/": "csv der errors evidence files findings lineendings names package part plan ranges remarks report select strays support tables tally trail values versions",
		"package/ui/":    "folders",
	} {
		for name := range strings.FieldsSeq(names) {
			answer, err := server.Client().Head(server.URL + "/proxy" + Path + folder + name + ".js")
			if err != nil {
				t.Fatal(err)
			}
			if err := answer.Body.Close(); err != nil || answer.StatusCode != http.StatusOK {
				t.Errorf("%s%s.js: %s, %v", folder, name, answer.Status, err)
			}
		}
	}
}
