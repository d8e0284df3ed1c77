// Package pages tests that a client fetches long answers in parts: that the parts add up to the plain answer, and that
// their cost follows what the caller uses. It has only tests.
package pages
