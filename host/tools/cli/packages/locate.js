// Prints the path of a program in the package for this processor: `node locate.js manes`.
"use strict";

const program = process.argv[2];
const name = `manes-cli-${process.platform}-${process.arch}`;

try {
  console.log(require.resolve(`${name}/bin/${program}`));
} catch {
  const supported = ["linux-x64", "linux-arm64", "darwin-arm64"].includes(`${process.platform}-${process.arch}`);
  console.error(
    supported
      ? `${program}: the package ${name} is missing. Install manes-cli again, without --omit=optional.`
      : `${program}: Manes runs on Linux with x64 or arm64 and on macOS with arm64, not on ${process.platform} with ${process.arch}.`,
  );
  process.exit(1);
}
