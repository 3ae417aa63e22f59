# shellcheck shell=bash
# With these variables, a test fails instead of being skipped if the machine lacks what `.ci/setup.sh` installs.
export MANES_TEST_BROWSER=1 MANES_TEST_REGISTRY=1 MANES_TEST_LANGUAGES=1 MANES_TEST_CLIENTS=1 MANES_TEST_POSTGRES=1 MANES_TEST_BUBBLEWRAP=1
