package sql

// For tests of the package from outside.
var StartPostgres = startPostgres
