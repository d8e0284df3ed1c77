package releases_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// compareOutput accepts identical output, or JSON that keeps every expected value.
func compareOutput(expected, actual string) error {
	if expected == actual {
		return nil
	}
	old, oldErr := decodeAll(expected)
	current, currentErr := decodeAll(actual)
	if oldErr != nil || currentErr != nil || len(old) == 0 {
		return fmt.Errorf("output is %.300q, expected %.300q", actual, expected)
	}
	return compareJSON("output", old, current)
}

// decodeAll decodes a sequence of JSON values. Numbers keep all their digits.
func decodeAll(text string) (values []any, err error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for {
		var value any
		if err := decoder.Decode(&value); errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
}

// compareJSON allows objects to gain fields, and fields that hold sentences to be reworded.
func compareJSON(path string, expected, actual any) error {
	switch expected := expected.(type) {
	case map[string]any:
		object, ok := actual.(map[string]any)
		if !ok {
			return fmt.Errorf("%s is %v, expected an object", path, actual)
		}
		for name, value := range expected {
			field, ok := object[name]
			if !ok {
				return fmt.Errorf("%s.%s is missing", path, name)
			}
			if name == "says" || name == "error" || name == "message" {
				continue
			}
			if err := compareJSON(path+"."+name, value, field); err != nil {
				return err
			}
		}
	case []any:
		list, ok := actual.([]any)
		if !ok || len(list) != len(expected) {
			return fmt.Errorf("%s is not a list of %d items", path, len(expected))
		}
		for i, value := range expected {
			if err := compareJSON(fmt.Sprintf("%s[%d]", path, i), value, list[i]); err != nil {
				return err
			}
		}
	default:
		if expected != actual {
			return fmt.Errorf("%s is %#v, expected %#v", path, actual, expected)
		}
	}
	return nil
}

func TestCompareOutput(t *testing.T) {
	for _, test := range []struct {
		expected, actual string
		same             bool
	}{
		{"text\n", "text\n", true},
		{"text\n", "text", false},
		{"", "\n", false},
		{`{"a":[{"b":1}]}`, `{"a":[{"b":1,"c":2}],"d":3}`, true},
		{`{"says":["a"],"error":"b","message":"c"}`, `{"says":["x","y"],"error":"y","message":"z"}`, true},
		{`{"says":["a"]}`, `{}`, false},
		{`{"a":null}`, `{}`, false},
		{`{"a":1}`, `{"a":"1"}`, false},
		{`{"a":1}`, `{"a":{}}`, false},
		{`{"a":9007199254740992}`, `{"a":9007199254740993}`, false},
		{`{"a":[1]}`, `{"a":[1,2]}`, false},
		{"{}\n{}\n", "{}\n", false},
		{"{}\n", "{}\ntext\n", false},
	} {
		if err := compareOutput(test.expected, test.actual); (err == nil) != test.same {
			t.Errorf("compareOutput(%q, %q) = %v", test.expected, test.actual, err)
		}
	}
}
