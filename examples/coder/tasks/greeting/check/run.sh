#!/bin/bash
grep -x hello greeting.txt
