package lock

// jobFiles are on the PATH of every job.
var jobFiles = map[string]string{
	// server SIGNAL needs 4 s to stop, which is more than the least time between SIGTERM and SIGKILL. The file up has its process group.
	"server": `#!/bin/sh
		exec 2>/dev/null; trap 'trap "" $1; sleep 4 && echo saved; exit' $1
		cut -d ' ' -f 5 /proc/$$/stat >group; mv group up; while :; do sleep 0.2; done`,
	// stop SIGNAL [all] signals the process group of "$L job". With all, it first signals the server's, as systemd signals a whole cgroup.
	"stop": `#!/bin/bash
		ulimit -c 0; setsid env --default-signal $L job & await up
		{ kill -$1 -- $(printf -- '-%s\n' ${2:+$(<up)} $! | uniq); wait $!; } 2>/dev/null; echo $? >stopped
		$L echo next; exit $(<stopped)`,
	// asleep PID waits until that process has become sleep.
	"asleep": "#!/bin/sh\nuntil [ $(cat /proc/$1/comm) = sleep ]; do sleep 0.05; done",
	// deploy is a calling script, for sh or bash.
	"deploy": `ulimit -c 0; [ -z "$1" ] || trap 'echo aborted >&7; exit 1' $1
		$L job; echo next step >&7`,
}

const (
	keep  = "--keep-detached"
	ctrlC = "\x03"
	ctrlZ = "\x1a"

	encrypt = `mkdir -m 700 g; echo text | gpg -q --homedir g --batch --passphrase p -c >text.gpg; echo encrypted`
	agent   = `mkdir -m 700 g; gpg-agent -q --homedir g --daemon 2>/dev/null`
	// The short sleeps cover a signal that arrives just before a child starts.
	handlesCtrlC = `trap 'exit 20' INT QUIT; echo ready >&2; while :; do sleep 0.1; done`
	asks         = `echo question >&2; read line; echo $line >&7; `
	awaitsPager  = `until stty -a | grep -q -e -icanon; do sleep 0.1; done; `

	helperStays = "A detached helper outlives the command"
	workStays   = "Background work outlives the grace period"
	stopped     = "A stop signal is sent to the tool"
)

var jobs = map[string]job{
	"Pipeline":        {script: `cat; exit 7`, line: `set -o pipefail; echo in | $L job | tr a-z A-Z`, want: result{"IN", 7, ""}},
	"ClosedPipe":      {line: `set -o pipefail; $L yes | head -1`, want: result{"y", 141, ""}},
	"KilledCommand":   {script: `kill -9 $$`, want: result{"", 137, ""}},
	"Nohup":           {script: `kill -HUP $$; echo survived`, line: `nohup $L job`, want: result{output: "survived"}},
	"OtherDescriptor": {script: `cat <&3`, line: `$L job 3<<<three`, want: result{output: "three"}},
	"MissingCommand": {line: `$L missing 2>/dev/null`, want: result{status: 69},
		difference: "The command is not found", lock: result{status: 127}},

	"BackgroundWork": {script: `nohup sh -c 'sleep 2; echo one' & timeout 600 sh -c 'sleep 3; echo one' &`, line: `$L job; $L echo next`,
		flags: keep, want: result{output: "one one next"}},
	"BackgroundWorkWithItsOwnHelper": {script: `bash -c 'coproc { exec setsid cat; }; sleep 2; echo one' &`, line: `$L job; $L echo next`,
		flags: keep, want: result{output: "one next"}},
	"BackgroundCopy": {line: `$L bash -c 'seq 3 | tee >(sleep 2; cat >copy) >/dev/null'; $L cat copy`, want: result{output: "1 2 3"}},
	"BackgroundWorkStays": {script: `setsid tail -f /dev/null & (trap '' TERM; exec sleep 600) & asleep $!`, flags: keep + " --grace-period 2s",
		want:       result{survivors: "sleep, tail"},
		difference: workStays, lock: result{survivors: "tail"}, warning: `terminated sleep \(PID \d+\), still`},

	"SSHSharedConnection": {needs: "ssh sshd", line: `$L ssh -F config a echo one; $L ssh -F config -O check a 2>/dev/null`, flags: keep,
		want: result{"one", 0, "ssh"}},
	"SSHJumpHost": {needs: "ssh sshd", script: `ssh -F config -o 'ProxyCommand ssh -F config -S none -W %h:%p jump' a echo one`,
		line: `$L job; $L ssh -F config -o ProxyCommand=false a echo two`, flags: keep, want: result{"one two", 0, "ssh, ssh"}},
	"SSHSharedJumpHost": {needs: "ssh sshd", script: `ssh -F config -S second -J jump a echo one`,
		line: `$L job; $L ssh -F config -S second -o ProxyCommand=false a echo two`, flags: keep, want: result{"one two", 0, "ssh, ssh, ssh"}},
	"SSHAgentOfAFailedJob": {needs: "ssh-agent", script: `ssh-agent -a socket >/dev/null; exit 3`, flags: keep, want: result{"", 3, "ssh-agent"}},
	"GPG":                  {needs: "gpg gpg-agent", script: encrypt, flags: keep, want: result{"encrypted", 0, "gpg-agent"}},
	"GPGWithoutTheFlag": {needs: "gpg gpg-agent", script: encrypt, flags: "--grace-period 1s", want: result{"encrypted", 0, "gpg-agent"},
		difference: helperStays, lock: result{output: "encrypted"}, warning: `terminated gpg-agent .* use --keep-detached`},
	"Tmux": {needs: "tmux", line: `$L tmux -S socket -f /dev/null new -d sleep 600`, flags: keep, want: result{survivors: "sleep, tmux: server"}},
	"DaemonKeepsItsOutput": {script: `setsid sh -c '(await go; echo later; exec sleep 600) &'`, line: `$L job; echo exited; touch go`, flags: keep,
		want: result{"exited later", 0, "sleep"}},
	"DaemonBySetsid": {script: `exit 3`, line: `$L setsid job; echo $?; $L setsid -w job`, flags: keep, want: result{"3", 3, ""},
		difference: "The command is `setsid` without `-w`", lock: result{"0", 3, ""}},
	"DaemonDetachesLate": {script: `(sleep 1.5; exec setsid sleep 600) &`, flags: keep, want: result{survivors: "sleep"}},
	"DaemonDescriptors": {script: `setsid sh -c 'ls /proc/self/fd >list; mv list open; exec sleep 600' &`, flags: keep,
		line: `$L job; await open; echo $(($(wc -l <open) - $(ls /proc/self/fd | wc -l))) more`, want: result{"1 more", 0, "sleep"},
		difference: "A detached helper keeps its descriptors", lock: result{"0 more", 0, "sleep"}},
	"DaemonOfAKilledCommand": {script: `setsid sleep 600 & asleep $!; kill $$`, flags: keep + " --grace-period 0", want: result{"", 143, "sleep"},
		difference: helperStays, lock: result{status: 143}, warning: `terminated sleep`},

	"SudoHelper": {needs: "sudo gpg-agent", script: agent, line: `$L sudo ./job; $L echo next`, flags: keep, want: result{"next", 0, "gpg-agent"}},
	"SudoHelperWithPty": {needs: "sudo gpg gpg-agent", script: encrypt, line: `$L sudo env ./job`, keys: []string{"encrypted", ""}, flags: keep,
		want: result{survivors: "gpg-agent"}},
	"ASudoJobInTheBackground": {needs: "sudo", script: `sudo sh -c '(./await go; echo done) &'`, flags: keep + " --grace-period 0",
		line:       `($L job; echo exited) & until grep -q 'exited\|cannot' output; do sleep 0.1; done; touch go; wait`,
		want:       result{output: "exited done"},
		difference: "Another user's process outlives the grace period", lock: result{output: "done exited"}, warning: `cannot terminate sh \(PID`},

	"AStartScript":           {script: `sh -c 'server TERM; :'; :`, line: `stop TERM`, want: result{"saved next", 143, ""}},
	"AStartScriptAndSIGHUP":  {script: `server HUP; :`, line: `stop HUP`, want: result{"saved next", 129, ""}},
	"AStartScriptAndSIGINT":  {script: `env --default-signal server INT & wait`, line: `stop INT`, want: result{"saved next", 130, ""}},
	"AStartScriptAndSIGQUIT": {script: `server QUIT; :`, line: `stop QUIT`, want: result{"saved next", 131, ""}},
	// Whether lock warns depends on which process sees the signal first.
	"AStartScriptInACgroup": {script: `server TERM; :`, line: `stop TERM all 2>/dev/null`, flags: keep, want: result{"saved next", 143, ""}},
	"AStartScriptInCommandMode": {script: `server TERM; :`, line: `stop TERM`, flags: "--signal-mode command", want: result{"saved next", 143, ""},
		difference: stopped, lock: result{"saved next", 143, ""}, warning: `terminated server.*--grace-period\n`},
	"AStartScriptWhoseServerDetaches": {script: `setsid server TERM & exec sleep 600`, flags: keep,
		line: `$L job & await up; kill $!; wait $! 2>/dev/null; echo exited $?; kill -9 -$(<up) 2>/dev/null; :`, want: result{"exited 143", 0, "sleep"},
		difference: stopped, lock: result{output: "saved exited 143"}, warning: `terminated server`},

	"CtrlCRunsTheTrap":     {script: handlesCtrlC, line: `bash deploy INT`, keys: []string{"ready", ctrlC}, want: result{"aborted", 1, ""}},
	"CtrlCStopsBash":       {script: asks + handlesCtrlC, line: `bash deploy`, keys: []string{"question", "a\n", "ready", ctrlC}, want: result{"a", 130, ""}},
	"CtrlCStopsSh":         {script: asks + handlesCtrlC, line: `sh deploy >&7`, keys: []string{"question", "a\n", "ready", ctrlC}, want: result{"a", 130, ""}},
	"CtrlCWithoutTerminal": {script: handlesCtrlC, line: `bash deploy >&7`, keys: []string{"ready", ctrlC}, want: result{status: 130}},
	"CtrlBackslash":        {script: handlesCtrlC, line: `sh deploy QUIT`, keys: []string{"ready", "\x1c"}, want: result{"aborted", 1, ""}},
	"CtrlCStopsALoop": {script: asks, line: `for i in 1 2; do $L job; echo next >&7; done`, keys: []string{"question", ctrlC},
		want: result{status: 130}},
	"CtrlCArrivesOnce": {script: `trap 'echo got >&7; n=1' INT; echo ready; until [ $n ]; do sleep 0.1; done; sleep 1`, line: `bash deploy`,
		keys: []string{"ready", ctrlC}, want: result{"got", 130, ""}},
	// find dies of SIGINT at once, and the shell then takes the terminal.
	"CtrlCLetsTheJobRestoreTheTerminal": {line: `find job -exec $L job ';'`, keys: []string{"ready", ctrlC},
		script: `trap 'sleep 2; stty echo; echo stty $? >&7; exit' INT; echo ready; while :; do sleep 0.1; done`, want: result{"stty 1", 130, ""},
		difference: "The caller exits on Ctrl-C without waiting", lock: result{"stty 0", 130, ""}},
	"TerminalAfterTheCallerHasExited": {script: `touch up; await go; stty echo </dev/tty; echo stty $? >&7`, keys: []string{},
		line: `sh -c '$L job &'; await up; touch go; $L echo next >&7`, want: result{output: "stty 1 next"},
		difference: "The command needs the terminal after its caller has exited", lock: result{output: "next"}},
	"CtrlCInANestedLock": {script: handlesCtrlC, line: `L="$L leasehold lock $LEASE-inner -q --" bash deploy INT`, keys: []string{"ready", ctrlC},
		want: result{"aborted", 1, ""}},
	"CtrlCStaysInAnInteractiveShell": {script: `PS1=inner exec bash --norc`, line: `bash deploy`,
		keys: []string{"inner", "echo $((6*7))x; while :; do :; done\n", "42x", ctrlC, "inner", "sleep 1; exit\n"}, want: result{output: "next step"}},
	"CtrlCAtThePrompt": {script: handlesCtrlC, keys: []string{"ready", ctrlC}, want: result{status: 130},
		difference: "The command handles Ctrl-C", lock: result{status: 20}},
	"CtrlCWithBackgroundWork": {script: `trap 'exit 130' INT; sleep 600 & asleep $!; echo ready; wait`, keys: []string{"ready", ctrlC},
		want:       result{"", 130, "sleep"},
		difference: stopped, lock: result{status: 130}, warning: `terminated sleep`},
	"SIGINTSparesTheScript": {script: `: >up; exec sleep 600`, keys: []string{},
		line:       `sh -c '(await up; kill -INT $(cat pid)) & sh -c "echo \$\$ >pid; exec $L job"; echo next >&7'`,
		want:       result{"next", 0, "sleep"},
		difference: stopped, lock: result{output: "next"}},
	"CtrlZ": {script: `sleep 600 & asleep $!; trap 'kill $!; echo resumed >&7; exit 0' CONT; echo ready; wait`, keys: []string{"ready", ctrlZ},
		want:       result{"", 148, "flock, job, sleep"},
		difference: "You press Ctrl-Z", lock: result{output: "resumed"}},

	"TerminalShell":              {line: `PS1=inner$((1+1)) $L bash --norc`, keys: []string{"inner2", "ls\n", "inner2", "exit 5\n"}, want: result{status: 5}},
	"TerminalReturnsToTheScript": {script: asks, line: `sh -c '$L job; job'`, keys: []string{"question", "a\n", "question", "b\n"}, want: result{output: "a b"}},
	"TerminalWithoutSIGTTIN":     {script: `trap '' TTIN TTOU; ` + asks, keys: []string{"question", "a\n"}, want: result{output: "a"}},
	// bash's fg sends SIGCONT only to a job that it has seen stop. flock stops with its command; lock does not.
	"TerminalAfterFg": {script: asks, line: `$L job & read; [[ $L != flock* ]] || wait $!; fg`, keys: []string{"question", "\n", "$L job", "a\n"},
		want: result{output: "a"}},
	"TerminalForeground": {script: `set -- $(cat /proc/$$/stat); [ $5 = $8 ]; echo $? >&7`, line: `$L job; $L job | cat`, keys: []string{},
		want:       result{output: "0 0"},
		difference: "Standard input or output is redirected on a terminal", lock: result{output: "0 1"}},
	"Pager": {needs: "less", line: `seq 100 >text; $L less text`, keys: []string{"23", "G", "(END)", "q"}},
	"PagerAfterSudoPassword": {needs: "sudo less", script: awaitsPager + `sudo id -u >&7; seq -f line%g 100000`, line: `$L job | less`,
		keys: []string{"password for", "secret\n", "line23", " ", "line46", "q"}, want: result{output: "0"}},
	"PagerAfterTheJob": {needs: "less", script: awaitsPager + `stty -echo; seq -f line%g 100`, line: `$L job | less`,
		keys: []string{"line23", "G", "(END)", "q"}},
	"SSHPasswordInAPipeline": {needs: "ssh sshd", script: `ssh -F config -S none -o PubkeyAuthentication=no a echo in`, line: `$L job | cat >&7`,
		keys: []string{"password:", "secret\n"}, want: result{output: "in"}},
	"SSHPassword": {needs: "ssh sshd", script: `ssh -F config -S none -o PubkeyAuthentication=no a echo in >&7`,
		keys: []string{"password:", "secret\n"}, want: result{output: "in"}},
}
