#include "manes_tasks.h"

#include <string.h>

#include "manes_abi.h"

static bool succeeded(const abi_tasks_result *answer) {
  static const manes_error_kind kinds[] = {MANES_DENIED, MANES_BUDGET, MANES_INVALID};
  if (answer->is_error)
    manes_set_error(kinds[answer->result.error.kind], "%s", manes_from_abi(answer->result.error.reason));
  return !answer->is_error;
}

/* Converts a list of ids. */
static abi_list ids_to_abi(const char *const *tasks) {
  size_t count = 0;
  while (tasks[count]) count++;
  abi_string *ids = manes_allocate(count * sizeof *ids);
  for (size_t index = 0; index < count; index++) ids[index] = manes_to_abi(tasks[index]);
  return (abi_list){ids, count};
}

const char *const *manes_tasks_start(const manes_draft *events) {
  size_t count = 0;
  for (; events[count].topic; count++)
    if (!manes_check_delay(events[count].delay_ms)) return NULL;
  abi_draft *drafts = manes_allocate(count * sizeof *drafts);
  for (size_t index = 0; index < count; index++) drafts[index] = manes_draft_to_abi(events[index]);
  abi_tasks_result answer;
  manes_abi_tasks_start(drafts, count, &answer);
  if (!succeeded(&answer)) return NULL;
  const abi_string *ids = answer.result.list.items;
  const char **tasks = manes_allocate((count + 1) * sizeof *tasks);
  for (size_t index = 0; index < count; index++) tasks[index] = manes_from_abi(ids[index]);
  return tasks;
}

static manes_outcome outcome_from_abi(const abi_outcome *raw) {
  manes_outcome outcome = {.kind = (manes_outcome_kind)raw->kind};
  if (outcome.kind == MANES_TASK_FAILED) outcome.reason = manes_from_abi(raw->content.reason);
  if (outcome.kind != MANES_TASK_DONE) return outcome;
  const abi_event *items = raw->content.events.items;
  outcome.event_count = raw->content.events.count;
  manes_event *events = manes_allocate(outcome.event_count * sizeof *events);
  for (size_t index = 0; index < outcome.event_count; index++) events[index] = manes_event_from_abi(&items[index]);
  outcome.events = events;
  return outcome;
}

const manes_outcome *manes_tasks_wait(const char *const *tasks, uint32_t need, const uint64_t *within_ms) {
  const abi_list ids = ids_to_abi(tasks);
  abi_tasks_result answer;
  manes_abi_tasks_wait(ids.items, ids.count, need, within_ms != NULL, within_ms ? *within_ms : 0, &answer);
  if (!succeeded(&answer)) return NULL;
  const abi_outcome *items = answer.result.list.items;
  manes_outcome *outcomes = manes_allocate(ids.count * sizeof *outcomes);
  for (size_t index = 0; index < ids.count; index++) outcomes[index] = outcome_from_abi(&items[index]);
  return outcomes;
}

bool manes_tasks_cancel(const char *const *tasks) {
  const abi_list ids = ids_to_abi(tasks);
  abi_tasks_result answer;
  manes_abi_tasks_cancel(ids.items, ids.count, &answer);
  return succeeded(&answer);
}

const manes_event *manes_outcome_event(const manes_outcome *outcome) {
  if (outcome->event_count == 1) return outcome->events;
  if (outcome->kind == MANES_TASK_OPEN)
    manes_reject("it has not ended");
  else if (outcome->kind == MANES_TASK_FAILED)
    manes_reject("%s", outcome->reason);
  else if (outcome->event_count == 0)
    manes_reject("it has ended without a result; another agent may subscribe to the answer");
  else
    manes_reject("it has %zu results instead of one", outcome->event_count);
  return NULL;
}

/* ---- Questions ---- */

static manes_draft question_event(const char *topic, const manes_json *question) {
  return (manes_draft){.topic = topic, .json = question ? question : manes_null()};
}

/* Starts a task for each event, and returns their answers. */
static const manes_event *answers(const manes_draft *events, uint32_t count) {
  const char *const *tasks = manes_tasks_start(events);
  const manes_outcome *outcomes = tasks ? manes_tasks_wait(tasks, count, NULL) : NULL;
  if (!outcomes) return NULL;
  manes_event *list = manes_allocate((count + 1) * sizeof *list);
  for (uint32_t index = 0; index < count; index++) {
    const manes_event *answer = manes_outcome_event(&outcomes[index]);
    if (!answer) {
      manes_reject("the task %s has failed: %s", events[index].topic, manes_last_error().reason);
      return NULL;
    }
    list[index] = *answer;
  }
  return list;
}

const manes_event *manes_tasks_ask(const char *topic, const manes_json *question) {
  const manes_draft events[] = {question_event(topic, question), {.topic = NULL}};
  return answers(events, 1);
}

const manes_event *manes_tasks_ask_all(const char *topic, const manes_json *questions) {
  if (!questions || questions->type != MANES_LIST) {
    manes_reject("the questions on %s are %s instead of a list", topic, manes_json_type_name(questions));
    return NULL;
  }
  manes_draft *events = manes_allocate((questions->size + 1) * sizeof *events);
  uint32_t count = 0;
  for (const manes_json *question = questions->first; question; question = question->next)
    events[count++] = question_event(topic, question);
  return answers(events, count);
}

/* ---- Votes ---- */

/* Counts the votes of the tasks that have ended. */
static uint32_t count_votes(const manes_outcome *outcomes, uint32_t count, manes_agrees *agrees, const void *context,
                            manes_vote *votes) {
  uint32_t yes = 0;
  for (uint32_t index = 0; index < count; index++) {
    if (!outcomes[index].event_count) continue;
    const manes_event *answer = outcomes[index].events; /* the first result counts */
    const char *source = answer->source;
    *votes++ = (manes_vote){strncmp(source, "agent/", 6) == 0 ? source + 6 : source, answer};
    yes += agrees(answer, context);
  }
  return yes;
}

const manes_decision *manes_tasks_votes(const char *const *topics, const manes_json *question, uint32_t need,
                                        manes_agrees *agrees, const void *context) {
  uint32_t count = 0;
  while (topics[count]) count++;
  manes_draft *events = manes_allocate((count + 1) * sizeof *events);
  for (uint32_t index = 0; index < count; index++) events[index] = question_event(topics[index], question);
  const char *const *tasks = manes_tasks_start(events);
  if (!tasks) return NULL;
  manes_vote *votes = manes_allocate((count + 1) * sizeof *votes);
  for (uint32_t ended = need < count ? need : count;;) {
    const manes_outcome *outcomes = manes_tasks_wait(tasks, ended, NULL);
    if (!outcomes) return NULL;
    const uint32_t yes = count_votes(outcomes, count, agrees, context, votes);
    uint32_t open = 0;
    for (uint32_t index = 0; index < count; index++) open += outcomes[index].kind == MANES_TASK_OPEN;
    if (yes >= need || yes + open < need) {
      if (!manes_tasks_cancel(tasks)) return NULL;
      manes_decision *decision = manes_allocate(sizeof *decision);
      *decision = (manes_decision){yes >= need, votes};
      return decision;
    }
    ended = count - open + (need - yes); /* at least so many further answers are necessary */
  }
}
