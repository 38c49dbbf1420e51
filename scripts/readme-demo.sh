#!/bin/bash
# readme-demo.sh: writes the README's screenshot to docs/status-page.png.
# It starts three servers in private namespaces, and needs root, a build, chromium-driver and
# python3-selenium.
set -euo pipefail
top=$(realpath "$(dirname "$0")/..")
PATH=$top/build/release/bin:$PATH
if [ $$ != 1 ]; then
	[ "$EUID" = 0 ] || { echo "readme-demo: run this as root" >&2 && exit 1; }
	hash claudefs chromedriver
	exec unshare --net --mount --uts --pid --fork --kill-child --mount-proc "$0"
fi

start_server() { # NUMBER
	claudefs format --size 2G --cluster "$uuid" --target-id "$1" "state/$1.img" >/dev/null
	cat >"state/$1.conf" <<-END
		[server]
		listen = 127.0.0.$1:9510
		state_dir = /mnt/state/$1
		metrics_port = 952$1
		[cluster]
		members = 1@127.0.0.1:9510 2@127.0.0.2:9510 3@127.0.0.3:9510
		[target.0]
		path = /mnt/state/$1.img
	END
	claudefsd --config "state/$1.conf" >"state/$1.log" 2>&1 &
}

await_health() {
	local report
	for _ in {1..60}; do
		report=$(claudefs health 127.0.0.1 2>&1) && [[ $report != *counting* ]] && return
		sleep 1
	done
	echo "readme-demo: the cluster is not healthy: $report" >&2
	return 1
}

ip link set lo up
hostname demo
mount -t tmpfs tmpfs /mnt
mount -t tmpfs tmpfs /var/cache
cd /mnt
mkdir state a b
uuid=$(</proc/sys/kernel/random/uuid)
for number in 1 2 3; do start_server $number; done
await_health

claudefs mount 127.0.0.1 a
claudefs mount 127.0.0.1 b
mkdir -p a/run/.snap/monday

# The page draws its charts while it is open. Chromium does not start as root with its sandbox.
while [ ! -e state/done ]; do
	head -c $((RANDOM % 8 + 8))M /dev/urandom >a/data && cksum b/data >/dev/null && sleep 1
done &
HOME=/mnt/state timeout 300 /usr/bin/python3 - "$top/docs/status-page.png" <<'END'
import shutil, sys, time
from selenium import webdriver
from selenium.webdriver.chrome.service import Service

options = webdriver.ChromeOptions()
for argument in "--headless", "--no-sandbox", "--hide-scrollbars", "--window-size=1300,800":
    options.add_argument(argument)
with webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options) as browser:
    browser.get("http://127.0.0.1:9521/status")
    time.sleep(100)
    browser.save_screenshot(sys.argv[1])
END
touch state/done
wait $!
claudefs umount a
claudefs umount b
