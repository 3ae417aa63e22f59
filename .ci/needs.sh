# shellcheck shell=bash
# The gate and the rotation run each test in full. A test fails instead of being skipped if the machine lacks something.
export MANES_TEST_STRICT=1
unset MANES_SEED MANES_SOAK MANES_TEST_PORTABLE
