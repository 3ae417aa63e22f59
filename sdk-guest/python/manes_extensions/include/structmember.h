/* The kinds and flags of PyMemberDef. */
#pragma once

enum { T_OBJECT = 6, T_BOOL = 14, T_PYSSIZET = 19 };
enum { READONLY = 1 };
