/* When a waiter reports that its pause was lost. */
#include "check.h"
#include "lock/seen_pause.h"

#define LEFT_MS 3600000

int main(void)
{
    struct seen_pause pause = {.until_ms = 0};
    seen_pause_note_found(&pause, "a ", LEFT_MS);
    CHECK_STRING(seen_pause_ids(&pause), "a ", "the next request asks for the pause");
    seen_pause_note_lost(&pause);
    CHECK_STRING(seen_pause_ids(&pause), "", "but not for a lost one");
    seen_pause_note_not_found(&pause);
    CHECK(!pause.has_ended, "a lost pause has not ended");
    CHECK(seen_pause_take_loss_ms(&pause) > LEFT_MS / 2, "a loss is reported with the time left");
    CHECK_INT(seen_pause_take_loss_ms(&pause), 0, "only once");

    seen_pause_note_found(&pause, "b ", LEFT_MS);
    seen_pause_note_not_found(&pause);
    CHECK(pause.has_ended, "a pause that is not lost and not found has ended");
    CHECK_STRING(seen_pause_ids(&pause), "", "a later loss of data does not matter");

    seen_pause_note_found(&pause, "c ", 0);
    CHECK(!pause.has_ended, "a new pause replaces one that has ended");
    CHECK_STRING(seen_pause_ids(&pause), "", "an expired pause cannot be lost");
    return check_done();
}
