-- Numbers the reasons for which FORGET leaves a name alone. admin/forget.c has a message for each.

local OBSTACLE_NONE = 0
local OBSTACLE_PAUSE = 1
local OBSTACLE_HOLDER = 2
local OBSTACLE_WAITER = 3
local OBSTACLE_LISTENER = 4
local OBSTACLE_NEW_RUN = 5
