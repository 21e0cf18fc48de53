-- Reads and writes FIELD.pause_ids: the IDs of the last pauses, the newest first. They remain when a pause ends.

local PAUSE_ID_LENGTH = 17 -- with the blank after it
local PAUSE_IDS_LENGTH = 8 * PAUSE_ID_LENGTH

local function pause_id_of(token)
  return string.sub(token, 1, PAUSE_ID_LENGTH - 1) .. ' '
end

local function add_pause_id(id)
  set_fields(FIELD.pause_ids, string.sub(id .. get_field(FIELD.pause_ids), 1, PAUSE_IDS_LENGTH))
end

-- Returns true if `ids` contains the newest of `other_ids`.
local function has_pause_id(ids, other_ids)
  return other_ids ~= '' and string.find(ids, string.sub(other_ids, 1, PAUSE_ID_LENGTH), 1, true) ~= nil
end

-- Returns true if the server has lost the pause during which the field was `seen_ids`, and has no newer one.
local function has_lost_pause(seen_ids)
  local ids = get_field(FIELD.pause_ids)
  if has_pause_id(ids, seen_ids) then
    return false
  end
  local has_old_data = has_pause_id(seen_ids, ids)
  local may_be_pushed_out = #ids == PAUSE_IDS_LENGTH
  return has_old_data or not (may_be_pushed_out or find_pause())
end
