package eventfiling

// This file decides which objects are wrappers without a setting, and which only look like one.

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/events"
)

var (
	// certainLists are the names that CloudTrail, Azure Monitor and CloudWatch Logs give their lists.
	certainLists = []string{"Records", "records", "logEvents"}
	// commonLists also occur in single events, so they require a mark of their source, or elements with a time.
	commonLists = []string{"value", "items", "Items", "events", "Events", "entries", "logs", "data", "results"}
	// pagingMembers say how to fetch a list.
	pagingMembers = []string{
		"@odata.context", "@odata.nextLink", "@odata.deltaLink", "@odata.count", "@microsoft.graph.tips", "nextLink",
		"nextPageToken", "nextToken", "NextToken", "nextForwardToken", "nextBackwardToken", "next_cursor", "has_more",
	}
	// cloudWatchMembers say where the events of logEvents come from.
	cloudWatchMembers = []string{"messageType", "owner", "logGroup", "logStream", "subscriptionFilters", "policyLevel"}
)

const kubernetesKind, workspaceKind = `"EventList"`, `"admin#reports#activities"`

// marksList reports whether a member says that its object is a list: of Microsoft Graph, Kubernetes or Google Workspace.
func (m member) marksList() bool {
	if string(m.name) == "kind" {
		return string(m.value) == kubernetesKind || string(m.value) == workspaceKind
	}
	return string(m.name) == "@odata.context"
}

// describesList reports whether a member says nothing about the events of a list.
func (m member) describesList() bool {
	switch string(m.name) {
	case "apiVersion", "etag":
		return m.value[0] == '"'
	case "metadata", "response_metadata":
		return m.value[0] == '{' && hasOnly(m.value, "resourceVersion", "continue", "selfLink", "remainingItemCount", "next_cursor")
	case "searchedLogStreams":
		return isEmptyArray(m.value)
	}
	return m.marksList() || slices.Contains(pagingMembers, string(m.name))
}

func hasOnly(object []byte, names ...string) bool {
	for m := range members(object, 0) {
		if !slices.Contains(names, string(m.name)) {
			return false
		}
	}
	return true
}

func isEmptyArray(value []byte) bool {
	next, _ := skip(value, 1, whiteSpace)
	return value[0] == '[' && next == ']'
}

// knownList returns the name of the list if the object at an offset is a well-known wrapper, and otherwise "".
func (s *Splitter) knownList(object []byte, at int) string {
	if isEventList(object, at) {
		return "items"
	}
	var list member
	marked, ofCloudWatch := false, false
	for m := range members(object, at) {
		isList := slices.Contains(certainLists, string(m.name)) || slices.Contains(commonLists, string(m.name))
		switch {
		case s.filesBy(m.name):
			return ""
		case isList && list.value == nil:
			list = m
		case m.describesList():
			marked = marked || m.marksList()
		case slices.Contains(cloudWatchMembers, string(m.name)):
			ofCloudWatch = true
		default:
			return ""
		}
	}
	name := string(list.name)
	foreign := ofCloudWatch && name != "logEvents"
	if name == "" || foreign || !s.listsEvents(list.value, marked || slices.Contains(certainLists, name)) {
		return ""
	}
	return name
}

// isEventList recognises the wrapper of Kubernetes, whatever other members it has.
func isEventList(object []byte, at int) bool {
	if !bytes.Contains(object, []byte(kubernetesKind)) {
		return false
	}
	for m := range members(object, at) {
		if string(m.name) == "kind" {
			return string(m.value) == kubernetesKind
		}
	}
	return false
}

// filesBy reports whether the stream reads the time or the data subject from a member. It then expects the object whole.
func (s *Splitter) filesBy(name []byte) bool {
	forTime, _, _ := strings.Cut(s.stream.TimeField, ".")
	forSubject, _, _ := strings.Cut(s.stream.SubjectField, ".")
	return forTime == string(name) || forSubject == string(name)
}

func (s *Splitter) listsEvents(list []byte, certain bool) bool {
	first, _ := firstObject(list)
	if first == nil {
		return certain && isEmptyArray(list)
	}
	return certain || hasTime(&s.stream, first)
}

// hasTime reports whether an object would have a time of its own as an event of a stream with the newest rules.
func hasTime(stream *events.Stream, object []byte) bool {
	var e events.Event
	rules := events.Batch{Settings: stream.Settings, Rules: stream.Rules, Arrived: time.Unix(0, 0)} // so the answer depends on no clock
	rules.Version = max(events.Version, readingRules(stream).Version)
	rules.Read(&e, object, events.Lead{})
	return !e.Untimed
}

// plainField can be given to --list-field without quotes.
var plainField = regexp.MustCompile(`^[\w@][\w@.:-]{0,99}$`)

// doubtfulList returns the field in which an event seems to have a list of events, or "".
func doubtfulList(stream *events.Stream, e *events.Event) string {
	if stream.List == neverUnwrap || !mayBeList(e) {
		return ""
	}
	if stream.Version != events.Version {
		if known := SplitterFor(stream).knownList(bytes.TrimLeft(e.Line, whiteSpace), 0); known != "" {
			return known
		}
	}
	path, list := longestValue(e.Line)
	first, several := firstObject(list)
	if first == nil || path == stream.List {
		return ""
	}
	var doubtful bool
	switch {
	case slices.Contains(certainLists, path):
		doubtful = e.Untimed || several
	case e.Untimed:
		doubtful = several || hasTime(stream, first)
	default: // such as an export with the time of its making
		doubtful = several && 2*len(list) > len(e.Line) && hasTime(stream, first)
	}
	if !doubtful || !plainField.MatchString(path) {
		return ""
	}
	return path
}

// mayBeList spares most events a closer look. One with a time must have several objects, in a list that begins in its first half.
func mayBeList(e *events.Event) bool {
	if e.Untimed {
		return e.IsJSON() && hasObjectAfter(e.Line, '[')
	}
	return e.IsJSON() && hasObjectAfter(e.Line[:len(e.Line)/2], '[') && hasObjectAfter(e.Line, '}')
}

// longestValue follows the longest member with an array of objects through a few levels of a valid object.
func longestValue(object []byte) (path string, value []byte) {
	const levels = 3
	value = bytes.TrimLeft(object, whiteSpace)
	for level := 0; level < levels && value[0] == '{'; level++ {
		var longest member
		for m := range members(value, 0) {
			if len(m.value) > len(longest.value) && m.value[0] != '"' && hasObjectAfter(m.value, '[') {
				longest = m
			}
		}
		if longest.value == nil {
			break
		}
		path, value = path+"."+string(longest.name), longest.value
	}
	return strings.TrimPrefix(path, "."), value
}
