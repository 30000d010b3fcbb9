# night.sh lets a night pass on a machine. The machines share this computer's clock, so it changes their time zone.

pass_night() {
	rm -f /run/night
	for lead in 3 8 20; do # cron may start too late on a busy computer, and then runs no job
		set_time_before_jobs $lead
		systemctl try-restart cron # it reads the time zone only once
		sleep $((lead + 1))
		if ! systemctl --quiet is-active cron || timeout 8 sh -c 'until [ -e /run/night ]; do sleep 0.5; done'; then
			while pgrep --parent "$(pgrep --oldest --exact cron)" >/dev/null 2>&1; do sleep 0.5; done
			run_timers
			return
		fi
	done
	echo 'cron has run no job'
	return 1
}

# set_time_before_jobs SECONDS chooses the time zone in which it is that long before 03:30.
set_time_before_jobs() {
	offset=$(((3 * 3600 + 30 * 60 - $1 - $(date +%s) % 86400 + 86400) % 86400))
	echo "Zone localtime $(date -u -d @$offset +%T) - LOCAL" | zic -d /etc -
}

# run_timers starts the service of each active timer as often as it elapses in a day, but at most eight times.
run_timers() {
	for timer in $(systemctl list-units --type timer --state active --plain --no-legend | cut -d ' ' -f 1); do
		run_timer "$timer" &
	done
	wait
}

run_timer() {
	calendar=$(systemctl show --value --property TimersCalendar "$1" | sed -n 's/.*OnCalendar=\(.*\) ; .*/\1/p')
	service=$(systemctl show --value --property Unit "$1")
	TZ=UTC systemd-analyze calendar --iterations 8 --base-time '2029-12-31 23:59:59' "$calendar" | grep ': ... 2030-01-01' |
		while read -r _; do
			systemctl start "$service" || true                    # what counts is what the job has left behind
			systemctl reset-failed "$service" 2>/dev/null || true # systemd allows only five starts in ten seconds
			sleep 1                                               # an archive's name may have the time in seconds
		done
}
