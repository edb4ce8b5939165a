# Prints a regular expression for the tests that -short changes or leaves out, from the files *_test.go of some packages.
# If a function other than a test checks for -short, as TestMain may, all tests of that package count.

BEGIN { FS = "[ (]" }

FNR == 1 {
	dir = FILENAME
	sub(/\/+[^\/]*$/, "", dir)
	name = ""
}

/^func / {
	name = ($2 ~ /^(Test|Fuzz|Example)/ && $2 != "TestMain") ? $2 : ""
	if (name != "") tests[dir] = tests[dir] " " name
}

/skip\.Slow|testing\.Short/ {
	if (name == "") whole[dir] = 1
	else slow[name] = 1
}

END {
	for (dir in whole) {
		for (n = split(tests[dir], names, " "); n > 0; n--) slow[names[n]] = 1
	}
	for (name in slow) {
		printf "%s%s", bar, name
		bar = "|"
	}
}
