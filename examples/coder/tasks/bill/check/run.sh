#!/bin/bash
python3 -c 'from bill import split; assert sorted(split(1001, 2)) == [500, 501]'
