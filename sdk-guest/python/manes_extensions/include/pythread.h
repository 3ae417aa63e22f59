/* Locks. */
#pragma once

typedef void *PyThread_type_lock;

PyThread_type_lock PyThread_allocate_lock(void);
int PyThread_acquire_lock(PyThread_type_lock, int);
void PyThread_release_lock(PyThread_type_lock);
void PyThread_free_lock(PyThread_type_lock);
