package check

const CheckFolder = checkFolder
