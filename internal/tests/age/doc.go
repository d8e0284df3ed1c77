// Package age tests that the work of the main jobs does not follow the age of a store. It counts bytes and files, and
// no time. bench/growth measures many more jobs, at full size.
package age
