#!/usr/bin/env node
// Starts the program with the name of this file, from the package for this processor.
"use strict";

const { spawn } = require("node:child_process");
const { closeSync, openSync } = require("node:fs");
const { constants } = require("node:os");
const { basename } = require("node:path");

const program = basename(__filename, ".js");
const name = `manes-cli-${process.platform}-${process.arch}`;

let path;
try {
  path = require.resolve(`${name}/bin/${program}`);
} catch {
  const supported = process.platform === "linux" && ["x64", "arm64"].includes(process.arch);
  console.error(
    supported
      ? `${program}: the package ${name} is missing. Install manes-cli again, without --omit=optional.`
      : `${program}: Manes runs on Linux with x64 or arm64, not on ${process.platform} with ${process.arch}.`,
  );
  process.exit(1);
}

function hasTerminal() {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

const child = spawn(path, process.argv.slice(2), { stdio: "inherit" });
// A terminal sends Ctrl-C to both processes, and a second SIGINT would stop a host before its attempts end.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.on(signal, () => {
    if (!(signal === "SIGINT" && hasTerminal())) child.kill(signal);
  });
}
child.on("error", (error) => {
  console.error(`${program}: ${path} cannot be started: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => {
  process.exit(signal ? 128 + constants.signals[signal] : code);
});
