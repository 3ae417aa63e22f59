#!/bin/sh
# Installs, uses, upgrades and removes the Debian package in a running system, as docs/install.md describes it.
set -eux
as_manes() { runuser -u manes -- "$@"; }
# Waits until the host has been ready this many times.
await_start() {
    for _ in $(seq 120); do
        [ "$(journalctl -u manes@letters | grep -c 'stop with Ctrl-C')" -ge "$1" ] && return
        sleep 1
    done
    journalctl -u manes@letters
    exit 1
}

dpkg --install "$1"
cd /srv/manes
as_manes manes new letters --pattern review
cd letters
echo 'MANES_OPTIONS="--metrics 127.0.0.1:9464"' > /etc/manes/letters.env
systemctl enable --now manes@letters
await_start 1
journalctl -u manes@letters | grep "127.0.0.1:9464/metrics"
as_manes manes run write "The sea" | grep "The sea is salt water"

# The link to the dashboard is a credential, so the journal must not have it.
as_manes manes dashboard | grep 'http://.*#'
if journalctl -u manes@letters | grep 'http://.*#'; then exit 1; fi

systemctl kill --signal KILL manes@letters
await_start 2
dpkg --install "$1"
await_start 3
as_manes manes run write "The sea" | grep "The sea is salt water"
as_manes manes verify

dpkg --purge manes
if systemctl is-active manes@letters; then exit 1; fi
ls .manes/ledger/checkpoint /var/lib/manes/.local/share/manes/keys/*.root
