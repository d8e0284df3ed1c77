// Package libraries tests that the two public Go libraries behave alike.
package libraries
