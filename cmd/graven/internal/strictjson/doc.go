// Package strictjson reads the JSON objects that people give to graven apply and to --subject.
//
// [ParseObject] splits an object into its members, and the caller takes them one by one. An [Object]
// keeps the first error, and [Object.End] returns it. A member that is repeated, has the wrong type or
// was never taken is a usage error, so that a misspelled condition cannot be ignored.
package strictjson
