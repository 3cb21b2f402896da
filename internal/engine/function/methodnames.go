package function

import "reflect"

// hasMethod reports whether a type has an optional method, with any signature. MethodByName gets only constants here,
// or the linker would keep all methods of the program.
func hasMethod(t reflect.Type, name string) (found bool) {
	switch name {
	case "AbortTransaction":
		_, found = t.MethodByName("AbortTransaction")
	case "AfterRestore":
		_, found = t.MethodByName("AfterRestore")
	case "BeforeBarrier":
		_, found = t.MethodByName("BeforeBarrier")
	case "BorrowsRecords":
		_, found = t.MethodByName("BorrowsRecords")
	case "CheckpointAborted":
		_, found = t.MethodByName("CheckpointAborted")
	case "CheckpointCompleted":
		_, found = t.MethodByName("CheckpointCompleted")
	case "CheckpointHeld":
		_, found = t.MethodByName("CheckpointHeld")
	case "Clear":
		_, found = t.MethodByName("Clear")
	case "Close":
		_, found = t.MethodByName("Close")
	case "Commit":
		_, found = t.MethodByName("Commit")
	case "Declare":
		_, found = t.MethodByName("Declare")
	case "Finish":
		_, found = t.MethodByName("Finish")
	case "Flush":
		_, found = t.MethodByName("Flush")
	case "Full":
		_, found = t.MethodByName("Full")
	case "GlobalState":
		_, found = t.MethodByName("GlobalState")
	case "Latency":
		_, found = t.MethodByName("Latency")
	case "NeedsCheckpoint":
		_, found = t.MethodByName("NeedsCheckpoint")
	case "NotifyCheckpointAborted":
		_, found = t.MethodByName("NotifyCheckpointAborted")
	case "NotifyCheckpointComplete":
		_, found = t.MethodByName("NotifyCheckpointComplete")
	case "OnProcessingTimer":
		_, found = t.MethodByName("OnProcessingTimer")
	case "OnTimer":
		_, found = t.MethodByName("OnTimer")
	case "Open":
		_, found = t.MethodByName("Open")
	case "Passes":
		_, found = t.MethodByName("Passes")
	case "Pause":
		_, found = t.MethodByName("Pause")
	case "Position":
		_, found = t.MethodByName("Position")
	case "Prepare":
		_, found = t.MethodByName("Prepare")
	case "PrepareCheckpoint":
		_, found = t.MethodByName("PrepareCheckpoint")
	case "Resume":
		_, found = t.MethodByName("Resume")
	case "SetWake":
		_, found = t.MethodByName("SetWake")
	case "Snapshot":
		_, found = t.MethodByName("Snapshot")
	case "SnapshotState":
		_, found = t.MethodByName("SnapshotState")
	case "State":
		_, found = t.MethodByName("State")
	case "Uncommitted":
		_, found = t.MethodByName("Uncommitted")
	case "Unfinished":
		_, found = t.MethodByName("Unfinished")
	case "WindowState":
		_, found = t.MethodByName("WindowState")
	case "WriteIdle":
		_, found = t.MethodByName("WriteIdle")
	case "WriteLatency":
		_, found = t.MethodByName("WriteLatency")
	case "WriteTimed":
		_, found = t.MethodByName("WriteTimed")
	case "WriteWatermark":
		_, found = t.MethodByName("WriteWatermark")
	default:
		panic("function: " + name + " is not listed as an optional method")
	}
	return found
}
