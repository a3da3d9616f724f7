extern "C" void auditEntry(int* entry) { *entry = 1; }
