// Package textfile reads text files in the forms in which editors, shells and clipboards save them.
//
// Proofs, checkpoints, keys, policies, tokens, settings, JSON Lines and SQL scripts are UTF-8 with
// line feeds. On their way to Graven they may gain a byte order mark, CRLF line endings or trailing
// blank lines, lose their final newline, or become UTF-16. This package undoes those changes and
// nothing else. It never replaces a character that it cannot decode: that is an error.
// Signatures and hashes are checked afterwards, over the exact bytes that it returns.
//
// Never pass a stored value through this package. A value is bytes, not text.
//
// For proofs, checkpoints, keys and witness policies use package graven/internal/format/proof/saved, which builds on
// this one.
package textfile
