#!/bin/sh
# Starts the program with the name of this file. The program replaces this process, so it gets each signal exactly once.
launcher=$(readlink -f "$0")
program=$(node "${launcher%/*}/locate.js" "${launcher##*/}") || exit
exec "$program" "$@"
